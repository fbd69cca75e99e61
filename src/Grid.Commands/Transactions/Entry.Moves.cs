using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <content>
/// Moves a collection between keys without copying it. The moves of stored collections are logged first, in the order in which they were
/// made. Each key's net change then applies to the stored entry that those moves left under it.
/// </content>
internal sealed partial class Entry
{
    /// <summary>The entry whose stored value is under this key after the moves so far, or null if there is none.</summary>
    private Entry? _origin;
    private bool _isMoved;

    /// <summary>The size of the stored value that <see cref="TakeCollection"/> would move from this entry.</summary>
    public long MovableBytes => _change == KeyChangeKind.Create ? 0 : _origin!._storedBytes;

    /// <summary>The key under which the primary has built the created collection in the staging keyspace, if it did.</summary>
    internal byte[]? StagedKey { get; set; }

    /// <summary>Replaces this entry with another one's collection and expiry, and deletes the other.</summary>
    /// <remarks>Unless <see cref="MovableBytes"/> of the source is 0, it requires two keys of one shard.</remarks>
    public void TakeCollection(Entry source)
    {
        ReadStored();
        source.ReadStored();
        bool isStored = source._change != KeyChangeKind.Create;
        transaction.CountWrite((2 * (Key.Length + ChangeOverheadBytes)) + source.Key.Length + ChangeOverheadBytes);
        transaction.Events?.OnWritten(source);
        transaction.Events?.OnWritten(this);
        if (isStored)
        {
            transaction.AddMove(source, this, source._expiry);
            (_origin, source._origin, _isMoved, source._isMoved) = (source._origin, null, true, true);
        }

        (_body, source._body, _collection, source._collection) = (source._body, _body, source._collection, _collection);
        _collection?.Entry = this;
        source._collection?.Entry = source;
        (_type, _expiry, _isCollectionOpen) = (source._type, source._expiry, source._isCollectionOpen);
        _change = source._change == KeyChangeKind.Expire ? null : source._change;
        source._body.Buffer.Truncate(0);
        (source._change, source._type, source._isCollectionOpen) = (KeyChangeKind.Delete, null, false);
    }

    /// <summary>Appends the two changes that move a stored collection to this key.</summary>
    internal void WriteMove(PooledBuffer changes, int sourceKeyspace, ReadOnlySpan<byte> sourceKey, int keyspace, long expiry)
    {
        new KeyChange { Kind = KeyChangeKind.MoveFrom, Keyspace = sourceKeyspace, Key = sourceKey }.Write(changes);
        new KeyChange { Kind = KeyChangeKind.MoveTo, Keyspace = keyspace, Key = Key, ExpiryUnixMs = expiry }.Write(changes);
    }
}
