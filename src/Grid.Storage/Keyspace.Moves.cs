using Grid.Formats.Binary;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>
/// Moves a collection to another key of the store in constant time. A move has two steps, so that only one record at a time owns the
/// tree. If a step runs out of memory, it changes nothing.
/// </summary>
public sealed partial class Keyspace
{
    /// <summary>Deletes a collection's entry, and leaves its items with the store for <see cref="MoveTo"/>.</summary>
    /// <exception cref="MalformedException">There is no such collection, so the log does not belong to this copy.</exception>
    internal void MoveFrom(ReadOnlySpan<byte> key, ulong hash, ulong version)
    {
        KeyspaceContents contents = _contents ?? MakeContents();
        bool exists = contents.Index.Locate(key, hash, out SlotPlace place);
        MovingCollection moving = _store.Moving is null
            ? new MovingCollection(contents, CollectionMutation.CollectionAt(contents, exists, place).Value.ToArray())
            : throw new MalformedException("A move has no destination.");
        Delete(key, hash, version, expired: false, releasesTree: false);
        contents.TreeBytes -= moving.TreeBytes;
        _store.Moving = moving;
    }

    /// <summary>Replaces an entry of any type with the collection that <see cref="MoveFrom"/> removed.</summary>
    /// <exception cref="MalformedException">No collection is being moved.</exception>
    internal void MoveTo(ReadOnlySpan<byte> key, ulong hash, long expiryMs, ulong version)
    {
        _limits.Check(key, [], expiryMs);
        MovingCollection moving = _store.Moving ?? throw new MalformedException("A move has no source.");
        KeyspaceContents contents = _contents ?? MakeContents();
        if (contents != moving.Source)
            _store.RetainForSnapshots(contents);
        _indexes?.BeforeChange(key, hash);
        SetNewEntry(contents, key, hash, moving.Stored, expiryMs, version, Record.CollectionFlag);
        contents.TreeBytes += moving.TreeBytes;
        _store.Moving = null;
        _indexes?.AfterChange(key, hash);
        AfterMutation(contents, version);
    }
}

/// <summary>A collection between the two steps of a move.</summary>
/// <param name="Source">The contents that held it.</param>
/// <param name="Stored">The value of its record.</param>
internal sealed record MovingCollection(KeyspaceContents Source, byte[] Stored)
{
    public long TreeBytes => new StoredCollection(Stored).TreeBytes;
}
