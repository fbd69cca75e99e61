using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Copies a tree node by node, without decoding its items.</summary>
/// <remarks>The blobs are copied too. A store that is loaded from a snapshot could not share them, and would need more memory.</remarks>
[SkipLocalsInit]
internal sealed class TreeCopier(NodeHeap heap)
{
    /// <summary>The copy of each blob so far. Several cells can refer to one, and this table holds a reference of its own.</summary>
    private Dictionary<int, int>? _blobs;

    /// <summary>The difference in memory from the original.</summary>
    private long _growth;

    /// <summary>Returns a copy that is part of the current mutation. If it runs out of memory, nothing changes.</summary>
    public static Tree Copy(NodeHeap heap, Tree tree)
    {
        TreeCopier copier = new(heap);
        try
        {
            tree.Root = copier.CopySubtree(heap[tree.Root]).Id;
            tree.Bytes += copier._growth;
            return tree;
        }
        finally
        {
            copier.ReleaseBlobs();
        }
    }

    private Node CopySubtree(Node node)
    {
        Node copy = node.HasBlobs ? CopyWithBlobs(node) : heap.Duplicate(node);
        _growth += NodeSlots.BytesOf(copy) - NodeSlots.BytesOf(node);
        int index = 0;
        try
        {
            for (; !node.IsLeaf && index < node.Count; index++)
                copy.SetLink(index, CopySubtree(heap[node.ChildAt(index)]).Id, node.ItemsAt(index));
            return copy;
        }
        catch (OutOfMemoryException)
        {
            heap.FreeSubtree(copy, children: index);
            throw;
        }
    }

    private Node CopyWithBlobs(Node node)
    {
        Span<Cell> cells = stackalloc Cell[node.Count];
        node.ReadCells(cells);
        foreach (ref Cell cell in cells)
        {
            if (cell.Blob != 0)
                cell = new Cell(cell.Key, cell.Value, CopyBlob(cell.Blob));
        }

        return heap.Create(node.Level, cells, NodeSlots.CapacityOf(node));
    }

    private int CopyBlob(int number)
    {
        _blobs ??= [];
        if (_blobs.TryGetValue(number, out int copy))
            return copy;

        // The entry comes first, so that a blob is never left without one.
        _blobs.Add(number, 0);
        copy = heap.Blobs.Duplicate(number);
        heap.Blobs.Retain(copy);
        return _blobs[number] = copy;
    }

    private void ReleaseBlobs()
    {
        if (_blobs is null)
            return;
        foreach ((_, int copy) in _blobs)
            heap.Blobs.Release(copy);
    }
}
