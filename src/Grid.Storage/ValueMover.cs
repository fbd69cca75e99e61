using Grid.Formats.Binary;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>
/// Moves a value to another key of a store in constant time, or copies a collection node by node. Both have two steps, so that only one
/// record at a time owns a tree or an array. If a step runs out of memory, it changes nothing.
/// </summary>
/// <remarks>Only the store's writer can use this type.</remarks>
internal sealed class ValueMover(ShardStore store)
{
    /// <summary>The value that is between the two steps, or null.</summary>
    private MovingValue? _moving;

    /// <summary>Deletes an entry, and keeps its value for <see cref="MoveTo"/> or <see cref="MoveStringTo"/>.</summary>
    /// <exception cref="MalformedException">There is no such entry, so the log does not belong to this copy.</exception>
    public void MoveFrom(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash, ulong version)
    {
        ulong address = FindSource(keyspace, key, hash);
        KeyspaceContents contents = keyspace.Contents!;
        var record = new Record(ref contents.Heap.At(address));

        // The deletion may share the array with a snapshot.
        if (store.HasSnapshots && record is { IsCollection: false, IsLarge: true })
            contents.Heap.ShareLarge(address);
        MovingValue moving = record.IsCollection
            ? new MovingCollection(contents, record.Value.ToArray())
            : MovingString.Of(contents.Heap, address);
        keyspace.Delete(key, hash, version, expired: false, releasesTree: false);
        contents.TreeBytes -= (moving as MovingCollection)?.TreeBytes ?? 0;
        _moving = moving;
    }

    /// <summary>Keeps a copy of a collection for <see cref="MoveTo"/>.</summary>
    /// <exception cref="MalformedException">There is no such collection, so the log does not belong to this copy.</exception>
    public void CopyFrom(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash, ulong version)
    {
        ulong address = FindSource(keyspace, key, hash);
        KeyspaceContents contents = keyspace.Contents!;
        var record = new Record(ref contents.Heap.At(address));
        if (!record.IsCollection)
            throw new MalformedException("A copy refers to a string.");
        MovingCollection moving = new(contents, record.Value.ToArray());
        if (contents.TryGetTree(address, out Tree tree))
        {
            // Other writes free a few nodes each, which would not keep up with copies that replace each other.
            store.Nodes.FreeGarbage(tree.Bytes);
            store.BeginCollectionMutation(version);
            Tree copy = TreeCopier.Copy(store.Nodes, tree);
            StoredCollection.WriteTree(moving.Stored, copy);
        }

        _moving = moving;
    }

    /// <summary>Replaces an entry of any type with the collection from <see cref="MoveFrom"/> or <see cref="CopyFrom"/>.</summary>
    /// <exception cref="MalformedException">No collection is being moved.</exception>
    public void MoveTo(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash, long expiryMs, ulong version)
    {
        MovingCollection moving = _moving as MovingCollection ?? throw new MalformedException("A move has no source.");
        KeyspaceContents contents = keyspace.BeginWrite(key, hash, expiryMs);
        if (contents != moving.Source)
            store.RetainForSnapshots(contents);
        keyspace.SetNewEntry(contents, key, hash, moving.Stored, expiryMs, version, Record.CollectionFlag);
        contents.TreeBytes += moving.TreeBytes;
        _moving = null;
        keyspace.EndWrite(contents, key, hash, version);
    }

    /// <summary>Replaces an entry of any type with the string that <see cref="MoveFrom"/> removed.</summary>
    /// <exception cref="MalformedException">No string is being moved.</exception>
    public void MoveStringTo(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash, long expiryMs, ulong version)
    {
        MovingString moving = _moving as MovingString ?? throw new MalformedException("A move has no source.");
        KeyspaceContents contents = keyspace.BeginWrite(key, hash, expiryMs);
        if (!moving.SuitsKeyOf(key.Length))
        {
            keyspace.SetNewEntry(contents, key, hash, moving.Value, expiryMs, version);
        }
        else if (!contents.Index.Locate(key, hash, out SlotPlace place))
        {
            contents.InsertMoved(key, hash, place, moving, expiryMs, version);
        }
        else
        {
            if (store.HasSnapshots)
                store.KeepForSnapshots(keyspace, contents, hash, place.Address);
            bool hadTree = contents.TryGetTree(place.Address, out Tree tree);
            contents.OverwriteMoved(key, place, moving, expiryMs, version);
            if (hadTree)
                keyspace.ReleaseTree(contents, tree, version);
        }

        _moving = null;
        keyspace.EndWrite(contents, key, hash, version);
    }

    /// <summary>Frees the value of a move that will not be completed.</summary>
    public void Abandon()
    {
        if (_moving is MovingCollection { TreeBytes: > 0 } moving)
            store.Nodes.Abandon(new StoredCollection(moving.Stored).Tree);
        _moving = null;
    }

    private ulong FindSource(Keyspace keyspace, ReadOnlySpan<byte> key, ulong hash)
    {
        if (_moving is not null)
            throw new MalformedException("A move has no destination.");
        return keyspace.Contents?.Index.Find(key, hash) is { } address and not 0
            ? address
            : throw new MalformedException("A move refers to an entry that this copy does not have.");
    }
}

/// <summary>A value between the two steps of a move or a copy.</summary>
internal abstract record MovingValue;

/// <param name="Source">The contents that held it.</param>
/// <param name="Stored">The value of its record.</param>
internal sealed record MovingCollection(KeyspaceContents Source, byte[] Stored) : MovingValue
{
    public long TreeBytes => new StoredCollection(Stored).TreeBytes;
}

/// <param name="Array">A dedicated array with its record.</param>
/// <param name="IsShared">Whether a snapshot may read the value in that array.</param>
internal sealed record MovingString(byte[] Array, bool IsShared) : MovingValue
{
    public ReadOnlySpan<byte> Value => new Record(ref Array[0]).Value;

    /// <summary>Takes a record's array, or copies a record that is in a slot.</summary>
    public static MovingString Of(RecordHeap heap, ulong address)
    {
        var record = new Record(ref heap.At(address));
        if (record.IsLarge)
            return new MovingString(heap.LargeAt(address), heap.IsShared(address));
        byte[] array = new byte[Record.LargeLength(keyLength: 0, record.ValueLength)];
        Record.WriteLarge(array, key: [], record.Value, expiry: 0, version: 0);
        return new MovingString(array, IsShared: false);
    }

    /// <summary>Returns whether the record with a new key belongs in a dedicated array, and fits in this one.</summary>
    public bool SuitsKeyOf(int length) =>
        Record.NeedsArray(length, Value.Length) && Record.LargeHeaderBytes + Value.Length + length <= Array.Length;
}
