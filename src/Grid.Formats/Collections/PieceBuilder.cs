using Grid.Formats.Buffers;

namespace Grid.Formats.Collections;

/// <summary>Receives a piece, which is valid only during the call.</summary>
internal delegate void PieceHandler(in CollectionPiece piece);

/// <summary>Splits the items of a collection into the pieces that <c>GRID.LOAD</c> takes. Reusable and not thread-safe.</summary>
/// <remarks>
/// These pieces differ from a snapshot's. Items need not be in key order, and derived items are left out. <see
/// cref="CollectionPiece.TotalItems"/> is the number of items stored after the piece, by which the shard recognizes a retry.
/// </remarks>
internal sealed class PieceBuilder(PieceHandler onPiece)
{
    /// <summary>The limits at which a piece ends. They keep the time for which one piece occupies a shard near a millisecond.</summary>
    public const int MaxItems = 512, MaxBytes = 64 << 10;

    private readonly ReusableBuffer _key = new();
    private readonly ReusableBuffer _items = new();
    private EntryType _type;
    private long _expiryUnixMs;
    private long _stored;
    private int _count;

    public ReadOnlySpan<byte> Key => _key.Buffer.Span;

    /// <summary>How far the wall clock, which pieces use, is ahead of the clock of the added fields' expiries.</summary>
    public long WallAheadMs { get; set; }

    /// <summary>Whether pieces of the current collection have been passed on, but not its last.</summary>
    public bool IsIncomplete { get; private set; }

    /// <summary>Returns the number of stored items that loading an item adds: none for a derived item, and one more for its source.</summary>
    /// <remarks>A stream always has a header, so loading one adds nothing.</remarks>
    public static int StoredItems(EntryType type, Item item) => (type, item.Key.IsEmpty ? default : (StreamSection)item.Key[0]) switch
    {
        (EntryType.SortedSet, _) => item.Key.IsEmpty || SortedSetLayout.IsMemberItem(item) ? 2 : 0,
        (ExpiringHashLayout.Type, _) => !ExpiringHashLayout.IsFieldItem(item) ? 0 : ExpiringHashLayout.ExpiryOf(item) == 0 ? 1 : 2,
        (EntryType.Stream, StreamSection.Header or StreamSection.Owned) => 0,
        (EntryType.Stream, StreamSection.Pending) => 2,
        _ => 1,
    };

    /// <summary>Returns the number of items that a collection has before any are loaded.</summary>
    public static int InitialItems(EntryType type) => type == EntryType.Stream ? 1 : 0;

    /// <summary>Starts a collection, and drops the rest of an unfinished one.</summary>
    public void Begin(ReadOnlySpan<byte> key, EntryType type, long expiryUnixMs)
    {
        _key.Buffer.Truncate(0);
        _key.Buffer.Write(key);
        _items.Clear();
        (_type, _expiryUnixMs, _stored, _count, IsIncomplete) = (type, expiryUnixMs, InitialItems(type), 0, false);
    }

    public void Add(Item item)
    {
        int stored = StoredItems(_type, item);
        if (stored == 0 && !(_type == EntryType.Stream && item.Key.SequenceEqual(StreamLayout.HeaderKey)))
            return;
        if (_count == MaxItems || _items.Buffer.Length >= MaxBytes)
            Flush(isLast: false);
        item.Write(_items.Buffer);
        (_count, _stored) = (_count + 1, _stored + stored);
    }

    /// <summary>Passes on the last piece. A collection without items has none.</summary>
    public void End()
    {
        if (_count > 0)
            Flush(isLast: true);
    }

    private void Flush(bool isLast)
    {
        if (_type == ExpiringHashLayout.Type)
            ExpiringHashLayout.Shift(_items.Buffer.WritableSpan, WallAheadMs);
        onPiece(new CollectionPiece
        {
            Key = Key,
            Type = _type,
            ExpiryUnixMs = _expiryUnixMs,
            TotalItems = _stored,
            IsFirst = !IsIncomplete,
            IsLast = isLast,
            Items = _items.Buffer.Span,
        });
        _items.Clear();
        (_count, IsIncomplete) = (0, !isLast);
    }
}
