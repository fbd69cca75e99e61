using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>Mutations of collections.</summary>
public sealed partial class Keyspace
{
    /// <summary>Limits the edits of a tree between two steps of maintenance, which frees the nodes that they leave behind.</summary>
    private const int MaxTreeEdits = 32;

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
        Check(key, [], expiryMs);
        KeyspaceContents contents = _contents ?? MakeContents();
        _indexes?.BeforeChange(key, hash);
        OpenCollection collection = _store.BeginCollectionMutation(version);
        bool exists = contents.Index.Locate(key, hash, out SlotPlace place);
        if (created is { } type)
            collection.Create(type);
        else
            collection.Open(new EntryView(CollectionAt(contents, exists, place)));
        int applied = 0;
        if (collection.IsTree)
        {
            ItemEdit edit = ItemEdit.Read(ref edits);
            collection.Prepare(edit);

            // Moving the record can run out of memory, so it precedes the edit. A snapshot may share a dedicated array.
            if (_store.HasSnapshots)
                _store.KeepForSnapshots(this, contents, hash, place.Address);
            var record = new Record(ref contents.Heap.At(place.Address));
            if (record.IsLarge || record.Expiry != expiryMs || record.ValueLength != collection.TreeValueLength)
                contents.Overwrite(place, key, collection.Stored, expiryMs, version, Record.CollectionFlag);
            collection.Apply(edit);
            try
            {
                applied = edits.Remaining == 0 ? 1 : 1 + ApplyMore(collection, ref edits);
            }
            finally
            {
                contents.RewriteTree(place, collection, version);
            }

            if (edits.Remaining == 0 && collection.IsSmallTree)
                PackIfSmall(contents, key, hash, collection, expiryMs, version);
        }
        else if (created is null && TryReplaceInRecord(contents, place, collection, ref edits, expiryMs, version))
        {
            applied = 1;
        }
        else
        {
            applied = ApplyPacked(collection, ref edits);
            Store(contents, key, hash, collection, expiryMs, version);
        }

        _indexes?.AfterChange(key, hash);
        AfterMutation(contents, version);
        return applied;
    }

    /// <summary>Adds the next piece of a collection while loading a snapshot. The caller has validated the order of pieces and items.</summary>
    /// <exception cref="InvalidOperationException">A snapshot is active.</exception>
    /// <exception cref="MalformedException">The key was already loaded. The input is corrupt; discard the store.</exception>
    internal void LoadPiece(in CollectionPiece piece)
    {
        Check(piece.Key, [], piece.ExpiryUnixMs);
        if (_store.HasSnapshots)
            throw new InvalidOperationException("A store that is being loaded cannot have an active snapshot.");
        KeyspaceContents contents = _contents ?? MakeContents();
        ulong hash = KeyHash.Compute(piece.Key);
        OpenCollection collection = _store.BeginCollectionMutation(piece.Version);
        bool exists = contents.Index.Locate(piece.Key, hash, out SlotPlace place);
        if (piece.IsFirst && exists)
            throw new MalformedException($"A key of {piece.Key.Length} bytes occurs twice.");
        if (piece.IsFirst)
        {
            LoadFirstPiece(contents, hash, collection, piece);
        }
        else
        {
            collection.Open(new EntryView(CollectionAt(contents, exists, place)));
            AppendPiece(contents, place, collection, piece);
            if (piece.IsLast)
                PackIfSmall(contents, piece.Key, hash, collection, piece.ExpiryUnixMs, piece.Version);
        }

        _store.NoteVersion(piece.Version);
    }

    private void LoadFirstPiece(KeyspaceContents contents, ulong hash, OpenCollection collection, in CollectionPiece piece)
    {
        collection.Create(piece.Type);
        try
        {
            collection.Load(piece);
        }
        finally
        {
            // Keep the nodes reachable even after a failure, so that disposing the store frees them.
            Store(contents, piece.Key, hash, collection, piece.ExpiryUnixMs, piece.Version);
        }
    }

    private static void AppendPiece(KeyspaceContents contents, in SlotPlace place, OpenCollection collection, in CollectionPiece piece)
    {
        if (!collection.IsTree)
            throw new MalformedException($"A piece continues a {collection.Type} that is already complete.");
        int oldLength = collection.TreeValueLength;
        ReadOnlySpan<byte> items = collection.PrepareAppend(piece.Items);
        if (collection.TreeValueLength != oldLength)
            contents.Overwrite(place, piece.Key, collection.Stored, piece.ExpiryUnixMs, piece.Version, Record.CollectionFlag);
        try
        {
            collection.Append(items);
        }
        finally
        {
            // Even a failed append can have changed the root.
            contents.RewriteTree(place, collection, piece.Version);
        }
    }

    /// <summary>Applies a single replacement to a packed collection without copying its record, if that is possible.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool TryReplaceInRecord(
        KeyspaceContents contents, in SlotPlace place, OpenCollection collection, ref SpanReader edits, long expiryMs, ulong version)
    {
        if (edits.Rest is not [(byte)ItemEditKind.Replace, ..] || _store.HasSnapshots)
            return false;
        SpanReader rest = edits;
        ItemEdit edit = ItemEdit.Read(ref rest);
        if (rest.Remaining > 0 || !contents.TryReplaceItem(place, collection, edit, expiryMs, version))
            return false;
        edits = rest;
        return true;
    }

    /// <summary>Applies edits until the collection becomes a tree, and returns their number.</summary>
    /// <remarks>Inlined, this would enlarge the stack frame that each edit of a tree has to clear.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static int ApplyPacked(OpenCollection collection, ref SpanReader edits)
    {
        int applied = 0;
        while (edits.Remaining > 0 && !collection.IsTree)
            applied += collection.ApplyNext(ref edits);
        return applied;
    }

    /// <summary>Applies further edits to a tree, and returns their number.</summary>
    /// <remarks>It leaves an edit that lacks memory, or needs a longer record, to the next call.</remarks>
    private static int ApplyMore(OpenCollection tree, ref SpanReader edits)
    {
        int applied = 0;
        for (; edits.Remaining > 0 && applied < MaxTreeEdits - 1; applied++)
        {
            SpanReader rest = edits;
            ItemEdit edit = ItemEdit.Read(ref rest);
            try
            {
                if (!tree.TryPrepare(edit, canResize: false))
                    break;
            }
            catch (OutOfMemoryException)
            {
                break;
            }

            tree.Apply(edit);
            edits = rest;
        }

        return applied;
    }

    private static Record CollectionAt(KeyspaceContents contents, bool exists, scoped in SlotPlace place) =>
        exists && new Record(ref contents.Heap.At(place.Address)) is { IsCollection: true } record
            ? record
            : throw new MalformedException("An edit refers to a collection that this copy does not have.");

    /// <summary>Releases the tree of an entry that a mutation has replaced or deleted.</summary>
    private void ReleaseTree(KeyspaceContents contents, in Tree tree, ulong version)
    {
        _store.BeginCollectionMutation(version);
        _store.Nodes.Release(tree);
        contents.TreeBytes -= tree.Bytes;
    }

    /// <summary>Replaces a stored tree that has become small with a packed collection.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void PackIfSmall(
        KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, OpenCollection collection, long expiryMs, ulong version)
    {
        if (!collection.IsSmallTree || _store.Memory.IsExhausted)
            return;
        try
        {
            if (collection.TryPack())
                Store(contents, key, hash, collection, expiryMs, version);
        }
        catch (OutOfMemoryException)
        {
            // The edit has been applied, and the record still has the tree.
        }
    }

    /// <summary>Writes a packed collection, or one that has just become a tree, to its record.</summary>
    private void Store(KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, OpenCollection collection, long expiryMs, ulong version)
    {
        try
        {
            SetNewEntry(contents, key, hash, collection.Stored, expiryMs, version, Record.CollectionFlag);
            contents.TreeBytes += collection.IsTree ? collection.Tree.Bytes : 0;
        }
        catch (OutOfMemoryException) when (collection.IsTree)
        {
            _store.Nodes.Abandon(collection.Tree);
            throw;
        }
    }
}
