using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>Writes collections as RDB values, one item at a time, in encodings that need no buffering. Not thread-safe.</summary>
internal sealed class RdbCollectionWriter(RdbWriter rdb, ListpackDialect dialect = ListpackDialect.Original)
{
    private RdbStreamWriter? _stream;
    private EntryType _type;

    /// <summary>Whether only the servers of the dialect can read the last value.</summary>
    public bool DependsOnDialect => _stream?.DependsOnDialect == true;

    public static byte TypeOf(EntryType type) => type switch
    {
        EntryType.String => RdbFormat.StringType,
        EntryType.Hash => RdbFormat.HashType,
        EntryType.List => RdbFormat.ListType,
        EntryType.Set => RdbFormat.SetType,
        EntryType.SortedSet => RdbFormat.SortedSetType,
        _ => RdbFormat.StreamType,
    };

    /// <summary>Writes the next piece of an entry, with its key if it is the first.</summary>
    public void Write(in CollectionPiece piece)
    {
        if (piece.IsFirst && piece.Type == EntryType.Stream)
        {
            _stream = new RdbStreamWriter(rdb, piece.TotalItems, dialect, (piece.Key.ToArray(), piece.ExpiryUnixMs));
        }
        else if (piece.IsFirst)
        {
            rdb.WriteKey(TypeOf(piece.Type), piece.Key, piece.ExpiryUnixMs);
            Begin(piece.Type, piece.TotalItems);
        }

        for (Binary.SpanReader items = new(piece.Items); items.Remaining > 0;)
            Add(Item.Read(ref items));
        if (piece.IsLast)
            End();
    }

    /// <summary>Starts a value. All of its stored items must follow in order.</summary>
    public void Begin(EntryType type, long totalItems)
    {
        _type = type;
        _stream = type == EntryType.Stream ? new RdbStreamWriter(rdb, totalItems, dialect, key: null) : null;
        if (_stream is null)
            rdb.WriteLength((ulong)(type == EntryType.SortedSet ? totalItems / 2 : totalItems));
    }

    public void Add(Item item)
    {
        if (_stream is not null)
        {
            _stream.Add(item);
            return;
        }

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
}
