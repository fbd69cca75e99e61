using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Applies edits to trees, copying shared nodes on the way down. One instance serves all trees of a store.</summary>
/// <remarks>An edit needs no memory beyond what <see cref="NodeHeap.Reserve"/> and <see cref="BlobTable.Reserve"/> provide.</remarks>
[SkipLocalsInit]
internal sealed unsafe class TreeEditor(NodeHeap heap)
{
    private const int MaxHeight = 32;

    /// <summary>A node below this size is merged with a sibling if the result is at most <see cref="MaxMergedBytes"/>.</summary>
    private const int SparseBytes = Node.Capacity / 3;
    private const int MaxMergedBytes = Node.Capacity * 7 / 8;

    /// <summary>The node and index of the current position at each level. Level 0 is the leaf.</summary>
    private readonly (Node Node, int Index)[] _path = new (Node, int)[MaxHeight];
    private readonly BlobTable _blobs = heap.Blobs;

    public Tree Create() => new() { Root = heap.Allocate(0), Bytes = Node.PageBytes };

    public void Apply(ref Tree tree, in ItemEdit edit)
    {
        switch (edit.Kind)
        {
            case ItemEditKind.Insert:
                Insert(ref tree, edit.Rank, edit.Item);
                break;
            case ItemEditKind.Replace:
                Replace(ref tree, edit.Rank, edit.Item.Value);
                break;
            default:
                for (long left = edit.Count; left > 0;)
                    left -= RemoveFromLeaf(ref tree, edit.Rank, left);
                break;
        }
    }

    private void Insert(ref Tree tree, long rank, Item item)
    {
        byte* bytes = stackalloc byte[Cell.MaxLength];
        Cell cell = new(bytes);
        _blobs.Write(cell, item);
        Descend(ref tree, rank, item.Key, isInsert: true);
        AddItems(ref tree, 1);
        tree.Bytes += _blobs.BytesOf(cell);
        InsertCell(ref tree, 0, _path[0].Index, cell, items: 1);
    }

    private void Replace(ref Tree tree, long rank, ReadOnlySpan<byte> value)
    {
        Descend(ref tree, rank, [], isInsert: false);
        (Node leaf, int index) = _path[0];
        Cell old = leaf[index];
        if (!old.IsBlob && old.InlineValue.Length == value.Length)
        {
            value.CopyTo(old.InlineValue);
            return;
        }

        byte* bytes = stackalloc byte[Cell.MaxLength];
        Cell cell = new(bytes);
        _blobs.Write(cell, new Item(_blobs.KeyOf(old), value));
        tree.Bytes += _blobs.BytesOf(cell);
        RemoveCells(ref tree, leaf, index, 1);
        InsertCell(ref tree, 0, index, cell, items: 1);
    }

    /// <summary>Removes up to <paramref name="count"/> items from one leaf, and returns how many it removed.</summary>
    private int RemoveFromLeaf(ref Tree tree, long rank, long count)
    {
        Descend(ref tree, rank, [], isInsert: false);
        (Node leaf, int index) = _path[0];
        int removed = (int)Math.Min(count, leaf.Count - index);
        AddItems(ref tree, -removed);
        RemoveCells(ref tree, leaf, index, removed);
        for (int level = 0; level < tree.Root.Header.Level && Shrink(ref tree, level); level++)
        {
        }

        while (!tree.Root.IsLeaf && tree.Root.Count == 1)
        {
            Node root = tree.Root;
            tree.Root = root[0].Child;
            Release(ref tree, root);
        }

        return removed;
    }

    /// <summary>Fills <see cref="_path"/> with writable nodes, from the root to the position of <paramref name="rank"/>.</summary>
    private void Descend(ref Tree tree, long rank, ReadOnlySpan<byte> key, bool isInsert)
    {
        Node node = tree.Root = heap.Writable(tree.Root);
        for (long items = tree.Count; !node.IsLeaf;)
        {
            int index = node.ChildAtRank(ref rank, items);

            // A position between two children belongs to the one whose key range contains the new key.
            if (isInsert && rank == 0 && index > 0 && key.SequenceCompareTo(_blobs.KeyOf(node[index])) < 0)
                rank = node.ItemsAt(--index);
            _path[node.Header.Level] = (node, index);
            items = node.ItemsAt(index);
            Cell link = node[index];
            node = heap.Writable(link.Child);

            // Writing the same address would still take the cache line from other CPUs.
            if (node.Page != link.Child.Page)
                link.SetChild(node);
        }

        _path[0] = (node, (int)rank);
    }

    private void AddItems(ref Tree tree, long items)
    {
        tree.Count += items;
        for (int level = tree.Root.Header.Level; level > 0; level--)
            _path[level].Node.AddItems(_path[level].Index, items);
    }

    /// <summary>Inserts a cell into the path's node at a level, and splits nodes upward as needed.</summary>
    private void InsertCell(ref Tree tree, int level, int index, Cell cell, long items)
    {
        Node left = _path[level].Node;
        if (left.HasCapacityFor(cell))
        {
            left.Insert(index, cell, items);
            return;
        }

        int kept = ChooseSplit(left, index, cell);
        int firstMoved = index < kept ? kept - 1 : kept;
        Node right = Allocate(ref tree, level);
        for (int i = firstMoved; i < left.Count; i++)
            right.InsertFrom(right.Count, left, i);
        left.Remove(firstMoved, left.Count - firstMoved);
        if (index < kept)
            left.Insert(index, cell, items);
        else
            right.Insert(index - kept, cell, items);

        byte* bytes = stackalloc byte[Cell.MaxLength];
        Cell separator = new(bytes);
        long moved = right.ItemsBefore(right.Count);
        if (level == tree.Root.Header.Level)
        {
            tree.Root = Allocate(ref tree, level + 1);
            separator.WriteSeparator(left);
            tree.Root.Insert(0, separator, tree.Count);
            _path[level + 1] = (tree.Root, 0);
        }

        (Node parent, int position) = _path[level + 1];
        parent.AddItems(position, -moved);
        WriteSeparator(separator, right[0], right);
        InsertCell(ref tree, level + 1, position + 1, separator, moved);
    }

    /// <summary>Writes a separator with another cell's key. It refers to that cell's blob only if the key is too long to copy.</summary>
    private void WriteSeparator(Cell separator, Cell source, Node child)
    {
        Item key = new(_blobs.KeyOf(source), []);
        byte* bytes = stackalloc byte[Cell.MaxLength];
        if (source.IsBlob && !Cell.NeedsBlob(key))
        {
            source = new Cell(bytes);
            source.WriteInline(key);
        }

        separator.WriteSeparator(source, child);
        _blobs.Retain(separator);
    }

    /// <summary>Returns how many cells, counting the new one, stay in the left node. Sequential insertions leave full nodes behind.</summary>
    private static int ChooseSplit(Node node, int index, Cell cell)
    {
        if (index == 0 && node.Header.LastInsert == 0)
            return 1;
        bool isAscending = index == node.Header.LastInsert + 1;
        int half = (node.UsedBytes + cell.Length) / 2, kept = 0;
        for (int bytes = 0; bytes < half; kept++)
            bytes += node.SlotBytes + (kept == index ? cell : node[kept < index ? kept : kept - 1]).Length;
        return isAscending ? Math.Max(kept, index) : kept;
    }

    /// <summary>Removes the path's node at a level if it is empty, or merges a sibling into it. Returns whether the parent lost a cell.</summary>
    private bool Shrink(ref Tree tree, int level)
    {
        Node node = _path[level].Node;
        (Node parent, int index) = _path[level + 1];
        if (node.Count > 0)
            return node.UsedBytes < SparseBytes && (TryMerge(ref tree, parent, index, index + 1) || TryMerge(ref tree, parent, index, index - 1));
        Release(ref tree, node);
        RemoveCells(ref tree, parent, index, 1);
        return true;
    }

    /// <summary>Copies a sibling's cells into the writable child at <paramref name="index"/>, so that the sibling itself does not change.</summary>
    private bool TryMerge(ref Tree tree, Node parent, int index, int siblingIndex)
    {
        if ((uint)siblingIndex >= (uint)parent.Count)
            return false;
        Node node = parent[index].Child, sibling = parent[siblingIndex].Child;
        int rightIndex = Math.Max(index, siblingIndex);
        if (node.UsedBytes + sibling.UsedBytes + parent[rightIndex].SeparatorLength > MaxMergedBytes)
            return false;
        int seam = siblingIndex > index ? node.Count : sibling.Count;
        for (int i = 0, at = siblingIndex > index ? node.Count : 0; i < sibling.Count; i++)
        {
            node.InsertFrom(at + i, sibling, i);
            _blobs.Retain(sibling[i]);
        }

        if (!node.IsLeaf)
        {
            // The right node's first separator was not a bound, so the parent's takes its place.
            byte* bytes = stackalloc byte[Cell.MaxLength];
            Cell bound = new(bytes);
            WriteSeparator(bound, parent[rightIndex], node[seam].Child);
            long items = node.ItemsAt(seam);
            RemoveCells(ref tree, node, seam, 1);
            node.Insert(seam, bound, items);
        }

        parent[rightIndex - 1].SetChild(node);
        parent.AddItems(rightIndex - 1, parent.ItemsAt(rightIndex));
        RemoveCells(ref tree, parent, rightIndex, 1);
        Release(ref tree, sibling);
        return true;
    }

    private void RemoveCells(ref Tree tree, Node node, int index, int count)
    {
        for (int i = index; node.Header.HasBlobs && i < index + count; i++)
        {
            tree.Bytes -= node.IsLeaf ? _blobs.BytesOf(node[i]) : 0;
            _blobs.Release(node[i]);
        }

        node.Remove(index, count);
    }

    private Node Allocate(ref Tree tree, int level)
    {
        Node node = heap.Allocate(level);
        tree.Bytes += Node.PageBytes;
        return node;
    }

    private void Release(ref Tree tree, Node node)
    {
        heap.Release(node);
        tree.Bytes -= Node.PageBytes;
    }
}
