using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Storage.Collections;
using Grid.Storage.Index;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <summary>One mutation of one collection. It edits the store's working copy, and keeps the entry's record consistent with it.</summary>
internal readonly ref struct CollectionMutation(
    ShardStore store, Keyspace keyspace, KeyspaceContents contents, ReadOnlySpan<byte> key, ulong hash, long expiryMs, ulong version)
{
    /// <summary>Limits the edits of a tree between two steps of maintenance, which frees the nodes that they leave behind.</summary>
    private const int MaxTreeEdits = 32;

    private readonly ReadOnlySpan<byte> _key = key;

    /// <summary>Applies one or more edits, and returns their number. See <see cref="Keyspace.Edit"/>.</summary>
    public int Edit(EntryType? created, ref SpanReader edits)
    {
        OpenCollection collection = store.BeginCollectionMutation(version);
        bool exists = contents.Index.Locate(_key, hash, out SlotPlace place);
        if (created is { } type)
            collection.Create(type);
        else
            collection.Open(new EntryView(CollectionAt(contents, exists, place)));
        return collection.IsTree ? EditTree(collection, place, ref edits) : EditPacked(collection, place, ref edits);
    }

    /// <summary>Adds the next piece of a snapshot. See <see cref="Keyspace.LoadPiece"/>.</summary>
    public void Load(in CollectionPiece piece)
    {
        OpenCollection collection = store.BeginCollectionMutation(version);
        bool exists = contents.Index.Locate(_key, hash, out SlotPlace place);
        if (piece.IsFirst && exists)
            throw new MalformedException($"A key of {_key.Length} bytes occurs twice.");
        if (piece.IsFirst)
        {
            LoadFirstPiece(collection, piece);
            return;
        }

        collection.Open(new EntryView(CollectionAt(contents, exists, place)));
        AppendPiece(place, collection, piece);
        if (piece.IsLast)
            PackIfSmall(collection);
    }

    /// <summary>Returns the record that a lookup has found.</summary>
    /// <exception cref="MalformedException">It has found no collection.</exception>
    public static Record CollectionAt(KeyspaceContents contents, bool exists, scoped in SlotPlace place) =>
        exists && new Record(ref contents.Heap.At(place.Address)) is { IsCollection: true } record
            ? record
            : throw new MalformedException("An edit refers to a collection that this copy does not have.");

    private int EditTree(OpenCollection collection, in SlotPlace place, ref SpanReader edits)
    {
        ItemEdit edit = ItemEdit.Read(ref edits);
        collection.Prepare(edit);
        PrepareRecord(collection, place);
        collection.Apply(edit);
        int applied;
        try
        {
            applied = edits.Remaining == 0 ? 1 : 1 + ApplyMore(collection, ref edits);
        }
        finally
        {
            contents.RewriteTree(place, collection, version);
        }

        if (edits.Remaining == 0 && collection.IsSmallTree)
            PackIfSmall(collection);
        return applied;
    }

    /// <summary>Makes the record writable in place. That can run out of memory, so it precedes the edit.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void PrepareRecord(OpenCollection collection, in SlotPlace place)
    {
        // A snapshot may share a dedicated array.
        if (store.HasSnapshots)
            store.KeepForSnapshots(keyspace, contents, hash, place.Address);
        var record = new Record(ref contents.Heap.At(place.Address));
        if (record.IsLarge || record.Expiry != expiryMs || record.ValueLength != collection.TreeValueLength)
            contents.Overwrite(place, _key, collection.Stored, expiryMs, version, Record.CollectionFlag);
    }

    /// <summary>Applies edits until the collection becomes a tree, and returns their number.</summary>
    /// <remarks>Inlined, this would enlarge the stack frame that each edit of a tree has to clear.</remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private int EditPacked(OpenCollection collection, in SlotPlace place, ref SpanReader edits)
    {
        // The items need no stripe, because readers on other threads never use the value of a collection.
        bool mayEditRecord = collection.IsInRecord
            && !store.HasSnapshots
            && new Record(ref contents.Heap.At(place.Address)).Expiry == expiryMs;
        int applied = 0;
        while (edits.Remaining > 0 && !collection.IsTree)
            applied += collection.ApplyNext(ref edits, mayEditRecord);
        if (mayEditRecord && collection.IsInRecord)
            contents.SetVersion(place, collection.Type, version);
        else
            Store(collection);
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

    private void LoadFirstPiece(OpenCollection collection, in CollectionPiece piece)
    {
        collection.Create(piece.Type);
        try
        {
            collection.Load(piece);
        }
        finally
        {
            // Keep the nodes reachable even after a failure, so that disposing the store frees them.
            Store(collection);
        }
    }

    private void AppendPiece(in SlotPlace place, OpenCollection collection, in CollectionPiece piece)
    {
        if (!collection.IsTree)
            throw new MalformedException($"A piece continues a {collection.Type} that is already complete.");
        int oldLength = collection.TreeValueLength;
        ReadOnlySpan<byte> items = collection.PrepareAppend(piece.Items);
        if (collection.TreeValueLength != oldLength)
            contents.Overwrite(place, _key, collection.Stored, expiryMs, version, Record.CollectionFlag);
        try
        {
            collection.Append(items);
        }
        finally
        {
            // Even a failed append can have changed the root.
            contents.RewriteTree(place, collection, version);
        }
    }

    /// <summary>Replaces a stored tree that has become small with a packed collection.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void PackIfSmall(OpenCollection collection)
    {
        if (!collection.IsSmallTree || store.Memory.IsExhausted)
            return;
        try
        {
            if (collection.TryPack())
                Store(collection);
        }
        catch (OutOfMemoryException)
        {
            // The edit has been applied, and the record still has the tree.
        }
    }

    /// <summary>Writes a packed collection, or one that has just become a tree, to its record.</summary>
    private void Store(OpenCollection collection)
    {
        try
        {
            keyspace.SetNewEntry(contents, _key, hash, collection.Stored, expiryMs, version, Record.CollectionFlag);
            contents.TreeBytes += collection.IsTree ? collection.Tree.Bytes : 0;
        }
        catch (OutOfMemoryException) when (collection.IsTree)
        {
            store.Nodes.Abandon(collection.Tree);
            throw;
        }
    }
}
