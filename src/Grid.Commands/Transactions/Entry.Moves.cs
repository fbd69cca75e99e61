using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <content>
/// Moves or copies a stored value to another key without logging it. These moves and copies are logged first, in the order in which they
/// were made. Each key's net change then applies to the stored entry that they left under it.
/// </content>
internal sealed partial class Entry
{
    /// <summary>A shorter string is logged whole, which is as cheap as moving it. See <see cref="IShardRules.CanLogReferences"/>.</summary>
    private const int MinMovedStringBytes = 16 << 10;

    /// <summary>The entry whose stored value is under this key after the moves so far, or null if there is none.</summary>
    private Entry? _origin;
    private bool _isMoved;

    /// <summary>The size of the collection that the last move to this key has copied, or 0.</summary>
    private long _copiedBytes;

    /// <summary>The size of the stored value that <see cref="Take"/> would move from this entry.</summary>
    public long MovableBytes => _change == KeyChangeKind.Create ? 0 : _origin!._storedBytes;

    /// <summary>The size of a copy that this key keeps, so that <see cref="Growth"/> includes it.</summary>
    internal long KeptCopyBytes => Change is null or KeyChangeKind.Expire or KeyChangeKind.Edit ? _copiedBytes : 0;

    /// <summary>The key under which the primary has built the created collection in the staging keyspace, if it did.</summary>
    internal byte[]? StagedKey { get; set; }

    /// <summary>Returns whether this entry can <see cref="Take"/> the value of an existing one.</summary>
    public bool CanTake(Entry source) => source.Type == EntryType.String
        ? CanReferTo(source) && source is { _change: not KeyChangeKind.Set, MovableBytes: >= MinMovedStringBytes }
            && !transaction.NeedsWholeValue(this)
        : source.Shard == Shard || source.MovableBytes == 0;

    /// <summary>Replaces this entry with another one's value and expiry, and deletes the other.</summary>
    /// <remarks>It requires <see cref="CanTake"/>.</remarks>
    public void Take(Entry source)
    {
        BeginMove(source);
        transaction.Events?.OnWritten(source);
        transaction.Events?.OnWritten(this);
        if (source._change != KeyChangeKind.Create)
        {
            MoveKind kind = source._type == EntryType.String ? MoveKind.String : MoveKind.Collection;
            transaction.AddMove(new EntryMove(source, this, source._expiry, kind));
            (_origin, source._origin, _isMoved, source._isMoved) = (source._origin, null, true, true);
        }

        (_body, source._body, _collection, source._collection) = (source._body, _body, source._collection, _collection);
        (_patch, source._patch) = (source._patch, _patch);
        _collection?.Entry = this;
        source._collection?.Entry = source;
        (_type, _expiry, _isCollectionOpen) = (source._type, source._expiry, source._isCollectionOpen);
        _change = source._change == KeyChangeKind.Expire ? null : source._change;
        _copiedBytes = 0;
        source._copiedBytes = 0;
        source._body.Truncate();
        source._patch?.Clear(isReused: true);
        (source._change, source._type, source._isCollectionOpen) = (KeyChangeKind.Delete, null, false);
    }

    /// <summary>Replaces this entry with a copy of another one's stored tree and expiry, unless the log must have the items.</summary>
    /// <param name="source">An existing collection.</param>
    /// <returns>Whether it was replaced.</returns>
    public bool TryCopyTree(Entry source)
    {
        bool isStored = CanReferTo(source) && source._change is null or KeyChangeKind.Expire;
        if (!isStored || !source.Find(source._type!.Value)!.IsTree || !transaction.TryCountCopied(source.MovableBytes))
            return false;
        BeginMove(source);
        transaction.Events?.OnWritten(this);
        transaction.AddMove(new EntryMove(source, this, source._expiry, MoveKind.Copy) { CopiedBytes = source.MovableBytes });
        _origin = source._origin;
        _copiedBytes = source.MovableBytes;
        _isMoved = true;
        _type = source._type;
        _expiry = source._expiry;
        _change = null;
        _isCollectionOpen = false;
        _body.Truncate();
        return true;
    }

    /// <summary>Appends the two changes that move or copy a stored value to this key.</summary>
    internal void WriteMove(
        PooledBuffer changes, MoveKind kind, int sourceKeyspace, ReadOnlySpan<byte> sourceKey, int keyspace, long expiry)
    {
        KeyChangeKind from = kind == MoveKind.Copy ? KeyChangeKind.CopyFrom : KeyChangeKind.MoveFrom;
        KeyChangeKind to = kind == MoveKind.String ? KeyChangeKind.MoveStringTo : KeyChangeKind.MoveTo;
        new KeyChange { Kind = from, Keyspace = sourceKeyspace, Key = sourceKey }.Write(changes);
        new KeyChange { Kind = to, Keyspace = keyspace, Key = Key, ExpiryUnixMs = expiry }.Write(changes);
    }

    /// <summary>Only a key's own shard knows the readers of its log, and a reader may follow only one keyspace.</summary>
    private bool CanReferTo(Entry source) =>
        _remote is null && source._remote is null && source.Keyspace == Keyspace && transaction.CanLogReferences;

    private void BeginMove(Entry source)
    {
        ReadStored();
        source.ReadStored();
        transaction.CountWrite((2 * (Key.Length + ChangeOverheadBytes)) + source.Key.Length + ChangeOverheadBytes);
    }
}

/// <summary>What an <see cref="EntryMove"/> gives to its destination.</summary>
internal enum MoveKind
{
    Collection,
    String,

    /// <summary>A copy of a collection, which the source keeps.</summary>
    Copy,
}

/// <summary>A move or copy of a stored value between two keys of one shard.</summary>
internal readonly record struct EntryMove(Entry Source, Entry Destination, long Expiry, MoveKind Kind = MoveKind.Collection)
{
    /// <summary>The memory that applying it allocates.</summary>
    public long CopiedBytes { get; init; }
}
