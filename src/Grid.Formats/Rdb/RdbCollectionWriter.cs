using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>Writes collections as RDB values, one item at a time, in encodings that need no buffering. Not thread-safe.</summary>
internal sealed class RdbCollectionWriter(RdbWriter rdb, ListpackDialect dialect = ListpackDialect.Original)
{
    private RdbStreamWriter? _stream;
    private RdbHashWriter? _hash;
    private EntryType _type;

    public FieldExpirySettings FieldExpiry { get; set; }

    /// <summary>Whether the last value was left out, because all of its fields have expired.</summary>
    public bool WasEmpty => _hash is { HasBegun: false };

    /// <summary>Whether the last value had fields with an expiry.</summary>
    public bool HadFieldExpiries => _hash is { HasExpiries: true };

    /// <summary>Whether only the servers of the dialect can read the last value.</summary>
    public bool DependsOnDialect => _stream?.DependsOnDialect == true;

    /// <summary>Writes the next piece of an entry, with its key if it is the first.</summary>
    public void Write(in CollectionPiece piece)
    {
        if (piece.IsFirst)
            Begin(piece.Type, piece.TotalItems, piece.Key, piece.ExpiryUnixMs);
        for (Binary.SpanReader items = new(piece.Items); items.Remaining > 0;)
            Add(Item.Read(ref items));
        if (piece.IsLast)
            End();
    }

    /// <summary>Starts a value with its type. All of its stored items must follow in order.</summary>
    /// <param name="type">The type.</param>
    /// <param name="totalItems">The number of stored items.</param>
    /// <param name="key">The key, which is empty in a DUMP payload.</param>
    /// <param name="expiryUnixMs">The key's expiry, or 0.</param>
    public void Begin(EntryType type, long totalItems, ReadOnlySpan<byte> key = default, long expiryUnixMs = 0)
    {
        // These two writers must see some items before they can write the key.
        bool isDeferred = type is EntryType.Stream or ExpiringHashLayout.Type;
        (byte[], long)? deferredKey = isDeferred && !key.IsEmpty ? (key.ToArray(), expiryUnixMs) : null;
        _type = type;
        _stream = type == EntryType.Stream ? new RdbStreamWriter(rdb, totalItems, dialect, deferredKey) : null;
        _hash = type == ExpiringHashLayout.Type ? new RdbHashWriter(rdb, totalItems, FieldExpiry, deferredKey) : null;
        if (key.IsEmpty && _hash is null)
            rdb.WriteByte(TypeOf(type));
        else if (!isDeferred)
            rdb.WriteKey(TypeOf(type), key, expiryUnixMs);
        if (!isDeferred)
            rdb.WriteLength((ulong)(type == EntryType.SortedSet ? totalItems / 2 : totalItems));
    }

    public void Add(Item item)
    {
        _stream?.Add(item);
        _hash?.Add(item);
        if (_type is EntryType.Hash or EntryType.Set)
            rdb.WriteString(item.Key);
        if (_type is EntryType.Hash or EntryType.List)
            rdb.WriteString(item.Value);
        if (_type == EntryType.SortedSet && !SortedSetLayout.IsMemberItem(item))
        {
            rdb.WriteString(SortedSetLayout.MemberOf(item));
            rdb.WriteInt64(BitConverter.DoubleToInt64Bits(SortedSetLayout.ScoreOf(item)));
        }
    }

    public void End() => _stream?.End();

    private static byte TypeOf(EntryType type) => type switch
    {
        EntryType.Hash => RdbFormat.HashType,
        EntryType.List => RdbFormat.ListType,
        EntryType.Set => RdbFormat.SetType,
        EntryType.SortedSet => RdbFormat.SortedSetType,
        _ => RdbFormat.StreamType,
    };
}
