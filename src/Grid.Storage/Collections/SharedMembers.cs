using System.IO.Hashing;
using System.Runtime.CompilerServices;
using Grid.Formats.Collections;
using static Grid.Formats.Collections.SortedSetLayout;

namespace Grid.Storage.Collections;

/// <summary>
/// The long members of sorted sets' trees. Each is stored once, in a node's slot, and the cells of its two items hold only the start of
/// their keys and their values. Each cell that refers to a member holds one reference to it.
/// </summary>
/// <remarks>
/// A member's blob number is the negated ID of its slot. The slot has the first 8 bytes of a <see cref="NodeHeader"/>, the number of
/// references in 4 bytes, and the member. The cell of a member item also has a byte of the member's hash after its tag, so that a search
/// for an existing member reads no other.
/// </remarks>
internal sealed unsafe class SharedMembers(NodeSlots slots)
{
    /// <summary>The size of a buffer for the key of any item with a shared member.</summary>
    public const int MaxKeyBytes = ScorePrefixBytes + MaxMemberBytes;

    /// <summary>The cell limit of a leaf with shared members. A search and a copy of the leaf touch all of them.</summary>
    public const int MaxLeafCells = 32;

    /// <summary>The length of the key in a member item's cell.</summary>
    public const int HashedTagBytes = 2;

    /// <summary>A shorter member takes hardly more memory if it is stored twice, and is then faster to find.</summary>
    private const int MinMemberBytes = 53;

    /// <summary>Above this size, the slots are too far apart.</summary>
    private const int MaxMemberBytes = 5 << 10;

    private const int ReferencesOffset = 8;
    private const int HeaderBytes = ReferencesOffset + sizeof(int);

    /// <summary>The member that was added last for a score item, or 0. Commands insert its member item next.</summary>
    private int _awaitsMemberItem;

    public ReadOnlySpan<byte> this[int number]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            Node slot = slots[-number];
            return new ReadOnlySpan<byte>(slot.Start + HeaderBytes, slot.Length - HeaderBytes);
        }
    }

    /// <summary>Returns whether an item of a sorted set is well-formed and has a member of a length that is shared.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool CanShare(Item item) =>
        item.Key.Length > MinMemberBytes
        && (IsMemberItem(item) ? item.Value.Length == ScoreBytes : item.Key[0] == ScoreTag && item.Value.IsEmpty)
        && MemberOf(item).Length is >= MinMemberBytes and <= MaxMemberBytes;

    /// <summary>Returns the key in the cell of a member item, as a little-endian number.</summary>
    public static ushort HashedTagOf(ReadOnlySpan<byte> member) => (ushort)(MemberTag | ((byte)XxHash3.HashToUInt64(member) << 8));

    /// <summary>Returns the bytes that precede the member in the key of a cell.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> KeyStartOf(ReadOnlySpan<byte> stored) =>
        stored.Length == HashedTagBytes ? stored[..MemberPrefixBytes] : stored;

    /// <summary>Returns the cell of an item with a shared member.</summary>
    /// <param name="item">The item, which must be pinned.</param>
    /// <param name="number">The member's number.</param>
    /// <param name="hashedTag">Receives the key of a member item, and must live as long as the cell.</param>
    public static Cell CellOf(Item item, int number, ushort* hashedTag)
    {
        if (!IsMemberItem(item))
            return new Cell(item.Key[..ScorePrefixBytes], item.Value, number);
        *hashedTag = HashedTagOf(MemberOf(item));
        return new Cell(new ReadOnlySpan<byte>(hashedTag, HashedTagBytes), item.Value, number);
    }

    /// <summary>Returns the index of a member in a leaf, or -1 if it is absent or the leaf also has other kinds of items.</summary>
    public int FindByHash(Node leaf, ReadOnlySpan<byte> member)
    {
        if (leaf.Keys.Format != HashedTagBytes)
            return -1;
        ushort wanted = HashedTagOf(member);
        ReadOnlySpan<ushort> tags = new(Unsafe.AsPointer(ref leaf.Keys.Data), leaf.Count);
        for (int index = 0; tags[index..].IndexOf(wanted) is >= 0 and int distance; index++)
        {
            index += distance;
            if (leaf.BlobAt(index) is < 0 and int number && this[number].SequenceEqual(member))
                return index;
        }

        return -1;
    }

    /// <summary>Returns one item's half of a member's memory.</summary>
    public int BytesOf(int number) => NodeSlots.BytesOf(slots[-number]) / 2;

    /// <summary>Stores an item's member, and returns its number. The caller must then put it in a cell.</summary>
    public int Add(Item item)
    {
        int number = Add(MemberOf(item));
        _awaitsMemberItem = IsMemberItem(item) ? 0 : number;
        return number;
    }

    /// <summary>Stores a member, and returns its number. The caller must then put it in a cell.</summary>
    public int Add(ReadOnlySpan<byte> member)
    {
        Node slot = slots.AllocateFixed(HeaderBytes + member.Length);
        slot.Header.Length = (ushort)(HeaderBytes + member.Length);
        ReferencesOf(slot) = 0;
        member.CopyTo(new Span<byte>(slot.Start + HeaderBytes, member.Length));
        return -slot.Id;
    }

    /// <summary>Returns the number of a member item's member if it has just been added for the score item, and otherwise 0.</summary>
    public int TakeAwaited(Item item)
    {
        int number = _awaitsMemberItem;
        _awaitsMemberItem = 0;
        return number != 0 && IsMemberItem(item) && this[number].SequenceEqual(MemberOf(item)) ? number : 0;
    }

    public void Retain(int number) => ReferencesOf(slots[-number])++;

    public void Release(int number)
    {
        Node slot = slots[-number];
        if (--ReferencesOf(slot) > 0)
            return;
        if (number == _awaitsMemberItem)
            _awaitsMemberItem = 0;
        slots.Free(slot);
    }

    public void Prefetch(int number) => CacheHints.Prefetch(slots[-number].Start, lines: 3);

    private static ref int ReferencesOf(Node slot) => ref *(int*)(slot.Start + ReferencesOffset);
}
