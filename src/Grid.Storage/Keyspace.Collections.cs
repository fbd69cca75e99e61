using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Storage.Collections;

namespace Grid.Storage;

/// <summary>Mutations of collections.</summary>
public sealed partial class Keyspace
{
    /// <summary>Applies one or more edits, and sets the entry's expiry and version. If it runs out of memory, nothing changes.</summary>
    /// <param name="key">The key.</param>
    /// <param name="hash">Its hash.</param>
    /// <param name="created">The type of an empty collection that first replaces any existing entry, or null to edit the existing one.</param>
    /// <param name="edits">The edits, which this method reads.</param>
    /// <param name="expiryMs">The expiry in Unix milliseconds, or 0 for never.</param>
    /// <param name="version">The mutation's version, not less than all earlier ones.</param>
    /// <returns>The number of edits applied.</returns>
    /// <exception cref="MalformedException">The edit does not match the entry, so the log does not belong to this copy.</exception>
    internal int Edit(ReadOnlySpan<byte> key, ulong hash, EntryType? created, ref SpanReader edits, long expiryMs, ulong version)
    {
        KeyspaceContents contents = BeginWrite(key, hash, expiryMs);
        int applied = new CollectionMutation(_store, this, contents, key, hash, expiryMs, version).Edit(created, ref edits);
        EndWrite(contents, key, hash, version);
        return applied;
    }

    /// <summary>Adds the next piece of a collection while loading a snapshot. The caller has validated the order of pieces and items.</summary>
    /// <exception cref="InvalidOperationException">A snapshot is active.</exception>
    /// <exception cref="MalformedException">The key was already loaded. The input is corrupt; discard the store.</exception>
    internal void LoadPiece(in CollectionPiece piece)
    {
        _limits.Check(piece.Key, [], piece.ExpiryUnixMs);
        if (_store.HasSnapshots)
            throw new InvalidOperationException("A store that is being loaded cannot have an active snapshot.");
        KeyspaceContents contents = _contents ?? MakeContents();
        ulong hash = KeyHash.Compute(piece.Key);
        new CollectionMutation(_store, this, contents, piece.Key, hash, piece.ExpiryUnixMs, piece.Version).Load(piece);
        _store.NoteVersion(piece.Version);
        ScheduleUpkeep(contents);
    }

    /// <summary>Releases the tree of an entry that a mutation has replaced or deleted.</summary>
    internal void ReleaseTree(KeyspaceContents contents, in Tree tree, ulong version)
    {
        _store.BeginCollectionMutation(version);
        _store.Nodes.Release(tree);
        contents.TreeBytes -= tree.Bytes;
    }
}
