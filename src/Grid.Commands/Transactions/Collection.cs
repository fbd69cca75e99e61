using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Storage;
using Grid.Storage.Collections;

namespace Grid.Commands.Transactions;

/// <summary>A collection in a transaction: items in ascending key order, addressed by zero-based rank. A list's keys are empty.</summary>
/// <remarks>
/// <para>
/// A write only records an edit. The first read after a write applies the edits to a private draft, which copies tree nodes, so a command
/// is fastest if it does all of its reading first. <see cref="Count"/> is not a read. After a few edits, <see cref="Find"/> needs no
/// draft, and neither does <see cref="ScoreAt"/> for the item that it has found, unless the transaction has written that.
/// </para>
/// <para>
/// The spans of an item are valid until the first read after a write, and those of a stream's entry until the next read. Reading
/// neighboring ranks, or the rank that <see cref="Find"/> returned, takes constant time.
/// </para>
/// </remarks>
internal sealed class Collection(Transaction transaction, Entry entry)
{
    /// <summary>A replacement up to this size does not count as growth, so that bookkeeping still works when memory is full.</summary>
    private const int MaxFreeReplacementBytes = 64;

    private readonly PendingEdits _pending = new();

    /// <summary>It is null until a collection of this shard is opened or created, because it is large.</summary>
    private OpenCollection _draft = null!;

    /// <summary>Takes the place of <see cref="_draft"/> for a stored collection of another shard.</summary>
    private RemoteDraft? _remote;
    private EntryType _type;
    private int _appliedEditBytes;

    /// <summary>False only if the draft has all edits.</summary>
    private bool _hasNewEdits;

    /// <summary>The rank of the unchanged item that <see cref="Find"/> has found without a draft since the last edit, if any.</summary>
    private long? _foundRank;
    private long _foundStoredRank;

    /// <summary>The entry that holds the edits. It changes when the collection is moved.</summary>
    internal Entry Entry { get; set; } = entry;

    /// <summary>The number of items.</summary>
    public long Count { get; private set; }

    /// <summary>Whether the items are in a tree instead of one record. This is a read.</summary>
    public bool IsTree => ApplyEdits()?.IsTree ?? _draft.IsTree;

    /// <summary>Whether the items are in one record of this shard, and therefore take a few KiB at most. This is a read.</summary>
    public bool IsPacked => ApplyEdits() is null && !_draft.IsTree;

    /// <summary>Whether the keys are stored as numbers, which <see cref="IntegerKeyAt"/> returns. This is a read.</summary>
    public bool HasIntegerKeys => ApplyEdits() is null && _draft.HasIntegerKeys;

    /// <summary>An estimate of the bytes that the edits add.</summary>
    internal long Growth { get; private set; }

    /// <summary>The memory in which item keys can be built.</summary>
    internal Scratch Scratch => transaction.Scratch;

    private int MaxKeyBytes => _type switch
    {
        EntryType.Stream => Item.MaxKeyBytes,
        EntryType.SortedSet => Item.MaxMemberBytes + SortedSetLayout.ScorePrefixBytes,
        ExpiringHashLayout.Type => Item.MaxMemberBytes + ExpiringHashLayout.MaxPrefixBytes,
        _ => Item.MaxMemberBytes,
    };

    /// <exception cref="ArgumentOutOfRangeException">There is no such item.</exception>
    public Item this[long rank] => ApplyEdits() is { } remote ? remote.At(rank) : _draft.At(rank);

    /// <summary>Returns a key as a number. <see cref="HasIntegerKeys"/> must have been true since the last write.</summary>
    public long IntegerKeyAt(long rank)
    {
        transaction.Work.Note(1);
        return _draft.IntegerKeyAt(rank);
    }

    /// <inheritdoc cref="OpenCollection.MemberAt"/>
    public ReadOnlySpan<byte> MemberAt(long rank, out double score)
    {
        if (ApplyEdits() is not { } remote)
            return _draft.MemberAt(rank, out score);
        Item item = remote.At(rank);
        score = SortedSetLayout.ScoreOf(item);
        return SortedSetLayout.MemberOf(item);
    }

    /// <summary>Returns the score of a sorted set's item.</summary>
    /// <remarks>Only a number can be read past pending edits. The next read applies them, which would invalidate a span.</remarks>
    public double ScoreAt(long rank)
    {
        double score;
        if (_hasNewEdits && _remote is null && rank == _foundRank)
            _draft.MemberAt(_foundStoredRank, out score);
        else
            MemberAt(rank, out score);
        return score;
    }

    /// <summary>Returns whether a key exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="rank">The number of items with a lower key.</param>
    public bool Find(ReadOnlySpan<byte> key, out long rank)
    {
        if (!_hasNewEdits || !_pending.IsComplete || _remote is not null)
            return ApplyEdits() is { } remote ? remote.Find(key, out rank) : _draft.Find(key, out rank);
        transaction.Work.Note(1);
        bool isStored = _draft.Find(key, out _foundStoredRank);
        rank = _foundStoredRank;
        EditedKey state = _pending.Follow(key, isStored, Entry.Edits, ref rank);
        _foundRank = state == EditedKey.Stored ? rank : null;
        return state != EditedKey.Missing;
    }

    /// <inheritdoc cref="OpenCollection.SearchAhead"/>
    public SearchBatch? SearchAhead() => ApplyEdits() is null ? _draft.SearchAhead() : null;

    public bool TryGet(scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        bool isFound = Find(key, out long rank);
        value = isFound ? this[rank].Value : default;
        return isFound;
    }

    /// <summary>Adds an item or replaces its value. Returns whether the key is new.</summary>
    public bool Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        bool isFound = Find(key, out long rank);
        if (!isFound)
            Insert(rank, key, value);
        else if (!this[rank].Value.SequenceEqual(value))
            Replace(rank, value);
        return !isFound;
    }

    /// <summary>Removes the item with a key. Returns whether it existed.</summary>
    public bool Remove(ReadOnlySpan<byte> key)
    {
        bool isFound = Find(key, out long rank);
        if (isFound)
            RemoveRange(rank, 1);
        return isFound;
    }

    /// <summary>Inserts an item. The caller must choose the rank that keeps the keys unique and in order.</summary>
    public void Insert(long rank, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Add(ItemEdit.Insert(rank, new Item(key, value)));
        Count++;
        Growth += new Item(key, value).PackedLength;
    }

    /// <summary>Announces a read of all items below a rank, so that those of another shard are fetched as one range.</summary>
    /// <returns>False if some are missing. The evaluation is then void, and the caller can skip the read.</returns>
    public bool DemandFirst(long end) => _remote is null || !Entry.Edits.IsEmpty || _remote.Stored.DemandFirst(end);

    /// <summary>Appends all items of another collection. A void evaluation may append none.</summary>
    public void AppendAll(Collection source)
    {
        if (!source.DemandFirst(source.Count))
            return;
        for (long rank = 0; rank < source.Count; rank++)
        {
            Item item = source[rank];
            Insert(Count, item.Key, item.Value);
        }
    }

    public void Replace(long rank, ReadOnlySpan<byte> value)
    {
        Add(ItemEdit.Replace(rank, value));
        Growth += value.Length > MaxFreeReplacementBytes ? value.Length : 0;
    }

    /// <summary>Removes consecutive items. A count of 0 does nothing.</summary>
    public void RemoveRange(long rank, long count)
    {
        if (count == 0)
            return;
        Add(ItemEdit.Remove(rank, count));
        Count -= count;
    }

    /// <summary>Removes the items at some ranks, which can repeat. It sorts the ranks.</summary>
    public void RemoveAll(Span<long> ranks)
    {
        // From the end, so that no removal shifts a later one, and with one edit for each run of neighbors.
        ranks.Sort();
        for (int end = ranks.Length, start; end > 0; end = start)
        {
            start = end - 1;
            while (start > 0 && ranks[start - 1] >= ranks[start] - 1)
                start--;
            RemoveRange(ranks[start], ranks[end - 1] - ranks[start] + 1);
        }
    }

    internal void Open(in EntryView stored)
    {
        _draft ??= transaction.Store.CreateOpenCollection();
        _draft.Open(stored);
        _pending.Reset();
        _hasNewEdits = false;
        (_type, _remote, Count, Growth, _appliedEditBytes) = (_draft.Type, null, _draft.Count, 0, 0);
    }

    internal void Open(EntryType type, RemoteItems items) =>
        (_type, _remote, Count, Growth, _appliedEditBytes) = (type, new RemoteDraft(items), items.Count, 0, 0);

    internal void Create(EntryType type)
    {
        _draft ??= transaction.Store.CreateOpenCollection();
        _draft.Create(type);
        _pending.Reset();
        _hasNewEdits = false;
        (_type, _remote, Count, Growth, _appliedEditBytes) = (type, null, 0, 0, 0);
    }

    internal void Close() => _remote = null;

    private void Add(in ItemEdit edit)
    {
        // A logged edit that does not fit would stop every copy of the shard.
        if (!edit.Fits(Count))
            throw new ArgumentOutOfRangeException(nameof(edit), $"An edit at rank {edit.Rank} does not fit a collection of {Count} items.");
        if (edit.Item.Key.Length > MaxKeyBytes || edit.Item.Value.Length > Item.MaxValueBytes)
            throw CommandException.Limit($"a field or member can have at most {Item.MaxMemberBytes >> 20} MiB, and a value {Item.MaxValueBytes >> 20} MiB");
        transaction.Work.Note(1);
        int position = Entry.Edits.Length;
        Entry.AddEdit(edit);
        _pending.Add(edit, position);
        _hasNewEdits = true;
        _foundRank = null;
    }

    /// <summary>Brings the draft up to date for a read. Returns it if it is the remote one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private RemoteDraft? ApplyEdits()
    {
        transaction.Work.Note(1);
        if (_hasNewEdits)
            ApplyNewEdits();
        return _remote;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ApplyNewEdits()
    {
        _pending.IsComplete = false;
        for (SpanReader edits = new(Entry.Edits[_appliedEditBytes..]); edits.Remaining > 0;)
        {
            transaction.Work.Note(1);
            int start = edits.Position;
            if (_remote is not null)
                _remote.Apply(ItemEdit.Read(ref edits));
            else
                _draft.ApplyNext(ref edits);
            _appliedEditBytes += edits.Position - start;
        }

        _hasNewEdits = false;
    }
}
