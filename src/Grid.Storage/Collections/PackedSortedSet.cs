using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using static Grid.Formats.Collections.SortedSetLayout;

namespace Grid.Storage.Collections;

/// <summary>Presents the items of the <see cref="SortedSetLayout"/>, but stores each member and score only once.</summary>
/// <remarks>
/// A member item is a row with a <see cref="PackedScore"/>. A score item is one byte in the tail: the number of the row with its member and
/// score. An edit that would leave a score item without such a row is refused, and the caller then uses a tree, which holds any items.
/// </remarks>
[SkipLocalsInit]
internal sealed class PackedSortedSet(PackedRows rows)
{
    public const int MaxMembers = byte.MaxValue + 1;

    /// <summary>The items that were read. Each has its own place, so reading one does not invalidate another.</summary>
    private byte[] _items = [];

    public int Count => rows.Count + rows.TailLength;

    /// <inheritdoc cref="PackedRows.TryLoad"/>
    public bool TryLoad(ReadOnlySpan<byte> items)
    {
        if (items.Length > PackedRows.MaxSerializedBytes)
            return false;
        Span<ulong> scores = stackalloc ulong[MaxMembers];
        int members = 0;
        int width = 1;
        int memberBytes = 0;
        for (SpanReader reader = new(items); reader.Remaining > 0; memberBytes = reader.Position)
        {
            Item item = Item.Read(ref reader);
            if (!IsValidMemberItem(item))
                break;
            if (members == MaxMembers)
                return false;
            scores[members++] = MemoryMarshal.Read<ulong>(item.Value);
            width = Math.Max(width, PackedScore.WidthOf(ReadScore(item.Value)));
        }

        return TryLoadMembers(items[..memberBytes], width) && TryLoadOrder(items[memberBytes..], scores[..members]);
    }

    /// <summary>Returns the member and score of an item of either kind, without building the item.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public ReadOnlySpan<byte> MemberAt(int rank, out double score)
    {
        int row = RowOf(rank);
        score = ScoreAt(row);
        return rows.KeyAt(row);
    }

    public Item At(int rank)
    {
        int halfBytes = rows.KeyBytesBefore(rows.Count) + (ScorePrefixBytes * rows.Count);
        if (_items.Length < 2 * halfBytes)
            _items = new byte[3 * halfBytes];
        int row = RowOf(rank);
        Span<byte> place = _items.AsSpan(rows.KeyBytesBefore(row) + (ScorePrefixBytes * row));
        if (rank >= rows.Count)
            return new Item(ScoreKey(place[halfBytes..], ScoreAt(row), rows.KeyAt(row)), []);
        ReadOnlySpan<byte> key = MemberKey(place, rows.KeyAt(row));
        return new Item(key, WriteScore(place[key.Length..], ScoreAt(row)));
    }

    public bool Find(ReadOnlySpan<byte> key, out int rank)
    {
        if (key is [MemberTag, ..])
            return rows.Find(key[MemberPrefixBytes..], out rank);
        if (key.Length >= ScorePrefixBytes && key[0] == ScoreTag)
            return FindScoreItem(key, out rank);

        // No item has this key, but the caller needs its place.
        rank = 0;
        for (int high = Count; rank < high;)
        {
            int middle = (rank + high) >>> 1;
            if (At(middle).Key.SequenceCompareTo(key) < 0)
                rank = middle + 1;
            else
                high = middle;
        }

        return false;
    }

    /// <summary>Applies an edit. Returns false, with no item changed, if the result cannot be packed.</summary>
    public bool TryApply(in ItemEdit edit)
    {
        int rank = (int)edit.Rank;
        if (edit.Kind == ItemEditKind.Remove)
            return TryRemove(rank, (int)edit.Count);
        if (edit.Kind == ItemEditKind.Replace)
            return rank < rows.Count && IsValidScore(edit.Item.Value) && TrySetScore(rank, ReadScore(edit.Item.Value));
        if (IsValidMemberItem(edit.Item))
            return rank <= rows.Count && TryInsertMember(rank, edit.Item);
        if (rank < rows.Count || rows.TailLength == rows.Count || !TryFindRow(edit.Item, out int row))
            return false;
        rows.SpliceTail(rank - rows.Count, 0, [(byte)row]);
        return true;
    }

    /// <summary>Returns whether an edit inserts a score item, so that it can be the first of a pair.</summary>
    public bool InsertsScoreItem(in ItemEdit edit) =>
        edit.Kind == ItemEditKind.Insert && edit.Rank >= rows.Count && IsValidScoreItem(edit.Item);

    /// <summary>
    /// Applies the insertion of a score item together with the next edit, if that adds the member or gives it the score. Commands log
    /// their edits in this order. Returns false, with no item changed, for any other edit.
    /// </summary>
    public bool TryApplyPair(in ItemEdit scoreEdit, in ItemEdit memberEdit)
    {
        int position = (int)scoreEdit.Rank - rows.Count;
        ReadOnlySpan<byte> member = MemberOf(scoreEdit.Item);
        if (!memberEdit.Fits(rows.Count) || !memberEdit.Item.Value.SequenceEqual(scoreEdit.Item.Key[1..ScorePrefixBytes]))
            return false;
        int row = (int)memberEdit.Rank;
        bool isApplied = memberEdit.Kind == ItemEditKind.Insert
            ? IsValidMemberItem(memberEdit.Item) && MemberOf(memberEdit.Item).SequenceEqual(member) && TryInsertMember(row, memberEdit.Item)
            : rows.KeyAt(row).SequenceEqual(member) && TrySetScore(row, ScoreOf(scoreEdit.Item));
        if (isApplied)
            rows.SpliceTail(position, 0, [(byte)row]);
        return isApplied;
    }

    /// <summary>Returns whether writing the score again gives the same bytes.</summary>
    private static bool IsValidScore(ReadOnlySpan<byte> bytes) =>
        bytes.Length == ScoreBytes && ReadScore(bytes) is var score && (score == 0 ? !double.IsNegative(score) : !double.IsNaN(score));

    private static bool IsValidMemberItem(Item item) => item.Key is [MemberTag, ..] && IsValidScore(item.Value);

    private static bool IsValidScoreItem(Item item) =>
        item.Key.Length >= ScorePrefixBytes && item.Key[0] == ScoreTag && item.Value.IsEmpty && IsValidScore(item.Key[1..ScorePrefixBytes]);

    /// <summary>Adds <paramref name="shift"/> to the row numbers from <paramref name="first"/> on.</summary>
    private static void Renumber(Span<byte> order, int first, int shift)
    {
        if (first > byte.MaxValue)
            return;
        for (; order.Length >= Vector128<byte>.Count; order = order[Vector128<byte>.Count..])
        {
            Vector128<byte> numbers = Vector128.Create<byte>(order);
            Vector128<byte> isShifted = Vector128.GreaterThanOrEqual(numbers, Vector128.Create((byte)first));
            (numbers + (isShifted & Vector128.Create((byte)shift))).CopyTo(order);
        }

        foreach (ref byte number in order)
            number += (byte)(shift & ((first - 1 - number) >> 31));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int RowOf(int rank) => rank < rows.Count ? rank : rows.Tail[rank - rows.Count];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private double ScoreAt(int row) => PackedScore.Read(rows.Values.IndexedAt(row));

    private bool FindScoreItem(ReadOnlySpan<byte> key, out int rank)
    {
        ulong wanted = BinaryPrimitives.ReadUInt64BigEndian(key[1..]);
        ReadOnlySpan<byte> order = rows.Tail;
        Column scores = rows.Values;
        int low = 0;
        for (int high = order.Length; low < high;)
        {
            int middle = (low + high) >>> 1;
            ulong bits = OrderedBits(PackedScore.Read(scores.IndexedAt(order[middle])));
            int comparison = bits == wanted ? rows.KeyAt(order[middle]).SequenceCompareTo(key[ScorePrefixBytes..]) : bits < wanted ? -1 : 1;
            if (comparison == 0)
            {
                rank = rows.Count + middle;
                return true;
            }

            if (comparison < 0)
                low = middle + 1;
            else
                high = middle;
        }

        rank = rows.Count + low;
        return false;
    }

    /// <summary>Finds the row that has the member and the score of a score item.</summary>
    private bool TryFindRow(Item item, out int row)
    {
        row = 0;
        return IsValidScoreItem(item) && rows.Find(MemberOf(item), out row) && ScoreAt(row) == ScoreOf(item);
    }

    private bool TryLoadMembers(ReadOnlySpan<byte> memberItems, int width)
    {
        // A row is shorter than its item, which leaves room to write every score at its full width.
        PooledBuffer members = PooledBuffer.Rent(memberItems.Length);
        try
        {
            Span<byte> output = members.GetSpan(memberItems.Length);
            int length = 0;
            for (SpanReader reader = new(memberItems); reader.Remaining > 0; length += width)
            {
                length = BufferFields.WriteBytes(output, length, reader.ReadBytes()[MemberPrefixBytes..]);
                output[length++] = (byte)width;
                PackedScore.Write(output[length..], ReadScore(reader.ReadBytes()), width);
            }

            return rows.TryLoad(EntryType.SortedSet, output[..length]);
        }
        finally
        {
            members.Release();
        }
    }

    /// <param name="scoreItems">The serialized score items.</param>
    /// <param name="scores">The bytes of each row's score. They usually identify a row without a search for its member.</param>
    private bool TryLoadOrder(ReadOnlySpan<byte> scoreItems, scoped ReadOnlySpan<ulong> scores)
    {
        Span<byte> order = stackalloc byte[MaxMembers];
        int count = 0;
        int row = 0;
        for (SpanReader reader = new(scoreItems); reader.Remaining > 0; count++)
        {
            Item item = Item.Read(ref reader);
            if (count == scores.Length || item.Key.Length < ScorePrefixBytes || item.Key[0] != ScoreTag || !item.Value.IsEmpty)
                return false;

            // Members with equal scores are in the order of their rows.
            ulong score = MemoryMarshal.Read<ulong>(item.Key[1..]);
            int first = count > 0 && scores[row] == score ? row + 1 : 0;
            row = first + scores[first..].IndexOf(score);
            bool isFound = row >= first && rows.KeyAt(row).SequenceEqual(item.Key[ScorePrefixBytes..]);
            if (!isFound && !TryFindRow(item, out row))
                return false;
            order[count] = (byte)row;
        }

        rows.SpliceTail(0, 0, order[..count]);
        return true;
    }

    private bool TryInsertMember(int row, Item item)
    {
        ReadOnlySpan<byte> score = Encode(stackalloc byte[PackedScore.MaxWidth], ScoreOf(item));
        if (!rows.TryInsert(row, new Item(MemberOf(item), score)))
            return false;
        Renumber(rows.SpliceTail(0, 0, []), row, 1);
        return true;
    }

    private bool TrySetScore(int row, double score) =>
        !rows.Tail.Contains((byte)row) && rows.TryReplace(row, Encode(stackalloc byte[PackedScore.MaxWidth], score));

    private bool TryRemove(int rank, int count)
    {
        int members = Math.Clamp(rows.Count - rank, 0, count);
        if (members > 0 && rows.Tail[(count - members)..].ContainsAnyInRange((byte)rank, (byte)(rank + members - 1)))
            return false;
        Span<byte> order = rows.SpliceTail(Math.Max(0, rank - rows.Count), count - members, []);
        if (members > 0)
        {
            Renumber(order, rank + members, -members);
            rows.Remove(rank, members);
        }

        return true;
    }

    /// <summary>Encodes a score in the width of the others, after widening them if it needs more.</summary>
    private ReadOnlySpan<byte> Encode(Span<byte> buffer, double score)
    {
        int width = PackedScore.WidthOf(score);
        if (rows.Count > 0 && width > rows.Values.Format)
            Widen(width);
        return PackedScore.Write(buffer, score, rows.Count > 0 ? rows.Values.Format : width);
    }

    private void Widen(int width)
    {
        Span<byte> score = stackalloc byte[PackedScore.MaxWidth];
        PooledBuffer members = PooledBuffer.Rent(2 * rows.Stored.Length);
        try
        {
            for (int row = 0; row < rows.Count; row++)
                new Item(rows.KeyAt(row), PackedScore.Write(score, ScoreAt(row), width)).Write(members);
            rows.Rewrite(members.Span);
        }
        finally
        {
            members.Release();
        }
    }
}
