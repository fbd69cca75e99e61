using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <content>Fills a collection with many items that are in order, which is faster than inserting each.</content>
internal sealed partial class OpenCollection
{
    /// <summary>Fewer appends are applied as fast one by one.</summary>
    private const int MinLoadedAppends = 8;

    /// <summary>Limits the memory that one step needs at once. Further appends are left to the next step.</summary>
    private const int MaxLoadedAppendBytes = 64 << 10;

    /// <summary>Fills a new collection with the first piece of a snapshot.</summary>
    /// <remarks>If it runs out of memory, the collection is valid but incomplete.</remarks>
    public void Load(in CollectionPiece piece) => Load(piece.Items, mayFit: piece.IsLast && piece.TotalItems <= StoredCollection.MaxRows);

    /// <summary>Returns items in the form that <see cref="Append"/> takes. It can change <see cref="TreeValueLength"/>.</summary>
    public ReadOnlySpan<byte> PrepareAppend(ReadOnlySpan<byte> items) => IsStream ? EncodeStreamItems(items) : items;

    /// <summary>Appends prepared items to a tree. If it runs out of memory, the tree is valid but incomplete.</summary>
    public void Append(ReadOnlySpan<byte> prepared)
    {
        editor.Append(ref _tree, prepared);
        _reader.Reset(_tree);
        _encodedItems?.Clear();
    }

    /// <summary>Reads the leading edits if they are many appends, as far as they fit in one step.</summary>
    /// <param name="edits">The edits, of which this method reads the appends.</param>
    /// <param name="count">Their number.</param>
    /// <returns>Their items, which the caller must release, or null if there are too few.</returns>
    private PooledBuffer? ReadAppends(ref SpanReader edits, out int count)
    {
        count = 0;
        SpanReader ahead = edits;
        for (long end = Count; ahead.Remaining > 0; count++)
        {
            ItemEdit edit = ItemEdit.Read(ref ahead);
            if (edit.Kind != ItemEditKind.Insert || edit.Rank != end + count || ahead.Position - edits.Position > MaxLoadedAppendBytes)
                break;
        }

        if (count < MinLoadedAppends)
            return null;
        PooledBuffer items = PooledBuffer.Rent(Math.Min(edits.Remaining, MaxLoadedAppendBytes));
        for (int i = 0; i < count; i++)
            ItemEdit.Read(ref edits).Item.Write(items);
        return items;
    }

    /// <summary>Applies the leading edits to an empty collection if they are many appends, and returns their number or 0.</summary>
    /// <remarks>
    /// The items are loaded like those of a snapshot, so that a command which creates a large collection encodes each item only once. If it
    /// runs out of memory, nothing changes.
    /// </remarks>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private int TryLoadAppends(ref SpanReader edits)
    {
        SpanReader rest = edits;
        if (ReadAppends(ref rest, out int count) is not { } items)
            return 0;
        try
        {
            Load(items.Span, mayFit: count <= StoredCollection.MaxRows);
        }
        catch (OutOfMemoryException)
        {
            if (IsTree)
                heap.Abandon(_tree);
            Create(Type);
            throw;
        }
        finally
        {
            items.Release();
        }

        edits = rest;
        return count;
    }

    private void Load(ReadOnlySpan<byte> items, bool mayFit)
    {
        if (mayFit && TryLoadPacked(items))
            return;
        _packed.Create(Type);
        CreateTree(items);
    }

    private bool TryLoadPacked(ReadOnlySpan<byte> items) => IsSortedSet ? SortedSet.TryLoad(items) : _packed.TryLoad(Type, items);

    private void CreateTree(ReadOnlySpan<byte> items)
    {
        if (IsStream)
            Stream.Dictionary.Create();
        _tree = editor.Create(Type switch
        {
            EntryType.List or EntryType.Hash => ValueCoding.Choose(items),
            EntryType.SortedSet => TreeCoding.SharedMembers,
            _ => TreeCoding.None,
        });
        IsTree = true;
        Append(PrepareAppend(items));
    }
}
