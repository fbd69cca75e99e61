namespace Grid.Storage.Collections;

/// <content>Removes items, and merges or shrinks the nodes that held them.</content>
internal sealed partial class TreeEditor
{
    /// <summary>Removes one subtree or some items of one leaf, up to <paramref name="count"/> items, and returns their number.</summary>
    /// <remarks>Removing a range copies only the shared nodes above its two ends, and leaves no empty node but the root.</remarks>
    private long RemoveSome(ref Tree tree, long rank, long count)
    {
        int level = Descend(ref tree, rank, removed: count);
        (Node node, int index) = _path[level];
        long removed = node.IsLeaf ? Math.Min(count, node.Count - index) : node.ItemsAt(index);
        AddItems(ref tree, level, -removed);
        if (!node.IsLeaf)
            ReleaseSubtree(ref tree, heap[node.ChildAt(index)]);
        RemoveCells(ref tree, node, index, node.IsLeaf ? (int)removed : 1);
        while (level < tree.Level && TryMerge(ref tree, level))
            level++;
        Fit(ref tree, _path[level].Node, _path[level].Node.Length);
        if (level > 0 && heap[tree.Root].Count == 1)
            LowerRoot(ref tree);
        return removed;
    }

    private void ReleaseSubtree(ref Tree tree, Node node)
    {
        if (node.IsLeaf)
            tree.Bytes -= _blobs.BytesOf(node, 0, node.Count);
        for (int i = 0; !node.IsLeaf && i < node.Count; i++)
            ReleaseSubtree(ref tree, heap[node.ChildAt(i)]);
        ReleaseNode(ref tree, node);
    }

    private void LowerRoot(ref Tree tree)
    {
        for (Node root = heap[tree.Root]; !root.IsLeaf && root.Count == 1; root = heap[tree.Root])
        {
            tree.Root = root.ChildAt(0);
            tree.Level--;
            ReleaseNode(ref tree, root);
        }

        // The new root can have the spare capacity of a much larger tree.
        if (!heap.TryReserveExtra(tree))
            return;
        Node writable = heap.Writable(tree.Root);
        tree.Root = writable.Id;
        Fit(ref tree, writable, writable.Length);
    }

    /// <summary>Merges the path's node at a level with a sibling if both are small. Returns whether the parent lost a cell.</summary>
    private bool TryMerge(ref Tree tree, int level)
    {
        Node node = _path[level].Node;
        if (node.Length >= MaxBytesAt(level) / 3 || node.Count >= MaxCellsOf(tree, node) / 3)
            return false;
        (Node parent, int index) = _path[level + 1];
        return (index + 1 < parent.Count && TryMergeChildren(ref tree, parent, index))
            || (index > 0 && TryMergeChildren(ref tree, parent, index - 1));
    }

    /// <summary>Replaces the children at <paramref name="index"/> and after it with a new node, if that has capacity to grow.</summary>
    private bool TryMergeChildren(ref Tree tree, Node parent, int index)
    {
        Node left = heap[parent.ChildAt(index)];
        Node right = heap[parent.ChildAt(index + 1)];
        int count = left.Count + right.Count;
        int maxCells = Math.Min(MaxCellsOf(tree, left), MaxCellsOf(tree, right));
        if (left.Length + right.Length > MaxBytesAt(left.Level) * 3 / 4 || count > maxCells * 3 / 4 || !heap.TryReserveExtra(tree))
            return false;
        Span<Cell> cells = stackalloc Cell[count];
        left.ReadCells(cells);
        right.ReadCells(cells[left.Count..]);

        // The right node's first separator was not a bound, so the parent's takes its place.
        if (!left.IsLeaf)
            cells[left.Count] = new Cell(parent.Keys[index + 1], right.Values[0], parent.BlobAt(index + 1));
        Node merged = CreateNode(ref tree, left.Level, cells);
        parent.SetLink(index, merged.Id, merged.Items);
        RemoveCells(ref tree, parent, index + 1, 1);
        ReleaseNode(ref tree, left);
        ReleaseNode(ref tree, right);
        return true;
    }

    private void RemoveCells(ref Tree tree, Node node, int index, int count)
    {
        if (node.HasBlobs)
        {
            tree.Bytes -= node.IsLeaf ? _blobs.BytesOf(node, index, count) : 0;
            _blobs.Release(node, index, count);
        }

        node.Remove(index, count);
    }
}
