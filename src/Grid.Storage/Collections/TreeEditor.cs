using System.Runtime.CompilerServices;
using Grid.Formats.Collections;

namespace Grid.Storage.Collections;

/// <summary>Applies edits to trees, copying shared nodes on the way down. One instance serves all trees of a store.</summary>
/// <remarks>An edit needs no memory beyond what <see cref="NodeHeap.Reserve"/> and <see cref="BlobTable.Reserve"/> provide.</remarks>
[SkipLocalsInit]
internal sealed unsafe partial class TreeEditor(NodeHeap heap)
{
    private const int MaxHeight = 32;

    /// <summary>The size above which a leaf is split. It bounds the bytes that an edit moves.</summary>
    private const int MaxLeafBytes = 2048;
    private const int MaxInnerBytes = 4096;

    /// <summary>The first and the last leaf get this fraction of the tree as spare capacity, so that pushes seldom resize them.</summary>
    private const int SlackDivisor = 32;

    /// <summary>The node and index of the current position at each level. Level 0 is the leaf.</summary>
    private readonly (Node Node, int Index)[] _path = new (Node, int)[MaxHeight];
    private readonly BlobTable _blobs = heap.Blobs;
    private readonly byte[] _codedValue = new byte[ValueCoding.MaxBytes];
    private bool _isFirstLeaf;
    private bool _isLastLeaf;

    public Tree Create(TreeCoding coding = TreeCoding.None)
    {
        Tree tree = new() { Coding = coding };
        tree.Root = CreateNode(ref tree, 0, []).Id;
        return tree;
    }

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
                    left -= RemoveSome(ref tree, edit.Rank, left);
                break;
        }
    }

    private static int MaxBytesAt(int level) => level == 0 ? MaxLeafBytes : MaxInnerBytes;

    private static int MaxCellsOf(in Tree tree, Node node) =>
        tree.HasSharedMembers && node.IsLeaf && node.HasBlobs ? SharedMembers.MaxLeafCells : Node.MaxCells;

    private void Insert(ref Tree tree, long rank, in Item item)
    {
        int blob = tree.Shares(item) ? ShareMember(ref tree, rank, item) : Cell.NeedsBlob(item) ? _blobs.Add(item) : 0;
        Descend(ref tree, rank, item.Key, isInsert: true);
        AddItems(ref tree, 0, 1);
        InsertItem(ref tree, item, blob);
    }

    /// <summary>Returns the number of the member that the other item of a new item's pair refers to, or adds the member.</summary>
    private int ShareMember(ref Tree tree, long rank, Item item)
    {
        tree.HasCodedItems = true;
        if (_blobs.Members.TakeAwaited(item) is not 0 and int awaited)
            return awaited;
        bool isMemberItem = SortedSetLayout.IsMemberItem(item);

        // Score items follow all member items, so there is none yet if this is the last item.
        if (isMemberItem && rank == tree.Count)
            return _blobs.Members.Add(item);
        Span<byte> buffer = stackalloc byte[item.Key.Length + SortedSetLayout.ScoreBytes];
        ReadOnlySpan<byte> member = SortedSetLayout.MemberOf(item);
        ReadOnlySpan<byte> otherKey = isMemberItem
            ? SortedSetLayout.ScoreKey(buffer, SortedSetLayout.ScoreOf(item), member)
            : SortedSetLayout.MemberKey(buffer, member);
        return new TreeReader(tree, heap).FindSharedMember(otherKey) is not 0 and int shared ? shared : _blobs.Members.Add(item);
    }

    private void Replace(ref Tree tree, long rank, ReadOnlySpan<byte> value)
    {
        Descend(ref tree, rank);
        (Node leaf, int index) = _path[0];
        if (leaf.BlobAt(index) <= 0 && value.Length <= Cell.MaxItemBytes && ToStored(ref tree, value) is var stored
            && leaf.Values.LengthAt(index) == stored.Length)
        {
            stored.CopyTo(leaf.Values[index]);
            return;
        }

        Reinsert(ref tree, leaf, index, value);
    }

    private void Reinsert(ref Tree tree, Node leaf, int index, ReadOnlySpan<byte> value)
    {
        // The removal overwrites an inline key, and can free a shared member. The span keeps the array of any other key alive.
        Span<byte> copy = stackalloc byte[leaf.BlobAt(index) < 0 ? SharedMembers.MaxKeyBytes : Cell.MaxKeyBytes];
        ReadOnlySpan<byte> key = _blobs.KeyOf(leaf, index, copy);
        if (leaf.BlobAt(index) == 0)
        {
            key.CopyTo(copy);
            key = copy[..key.Length];
        }

        Item item = new(key, value);
        int blob = Cell.NeedsBlob(item) ? _blobs.Add(item) : 0;
        RemoveCells(ref tree, leaf, index, 1);
        InsertItem(ref tree, item, blob);
    }

    /// <summary>Inserts an item at the path's position in its leaf.</summary>
    private void InsertItem(ref Tree tree, scoped in Item item, int blob)
    {
        tree.Bytes += _blobs.BytesOf(blob);
        if (blob > 0)
        {
            InsertCell(ref tree, 0, _path[0].Index, new Cell([], [], blob));
            return;
        }

        ushort hashedTag = 0;
        ReadOnlySpan<byte> value = ToStored(ref tree, item.Value);
        fixed (byte* keyStart = item.Key, valueStart = value)
        {
            Item pinned = new(new ReadOnlySpan<byte>(keyStart, item.Key.Length), new ReadOnlySpan<byte>(valueStart, value.Length));
            Cell cell = blob == 0 ? new Cell(pinned.Key, pinned.Value) : SharedMembers.CellOf(pinned, blob, &hashedTag);
            InsertCell(ref tree, 0, _path[0].Index, cell);
        }
    }

    /// <summary>Returns the bytes that a leaf stores for a value. They are valid until the next call.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> ToStored(scoped ref Tree tree, ReadOnlySpan<byte> value)
    {
        if (!ValueCoding.IsNeeded(tree.Coding, value))
            return value;
        tree.HasCodedItems = true;
        return ValueCoding.Encode(tree.Coding, value, _codedValue);
    }

    /// <summary>Fills <see cref="_path"/> with writable nodes, from the root to the position of a rank.</summary>
    /// <param name="tree">The tree.</param>
    /// <param name="rank">The rank.</param>
    /// <param name="key">The key of an item to insert.</param>
    /// <param name="isInsert">Whether an item is to be inserted.</param>
    /// <param name="removed">The number of items to remove. The path ends above a child that has no other items.</param>
    /// <returns>The level at which the path ends.</returns>
    private int Descend(ref Tree tree, long rank, ReadOnlySpan<byte> key = default, bool isInsert = false, long removed = 0)
    {
        Node node = heap.Writable(tree.Root);
        tree.Root = node.Id;
        _isFirstLeaf = true;
        _isLastLeaf = true;
        long items = tree.Count;
        for (int level = tree.Level; level > 0; level--)
        {
            int index = node.ChildAtRank(ref rank, items);

            // A position between two children belongs to the one whose key range contains the new key.
            if (isInsert && rank == 0 && index > 0 && _blobs.CompareKey(node, index, key) > 0)
                rank = node.ItemsAt(--index);
            _path[level] = (node, index);
            items = node.ItemsAt(index);
            if (rank == 0 && removed >= items)
                return level;
            _isFirstLeaf &= index == 0;
            _isLastLeaf &= index == node.Count - 1;
            Node child = heap.Writable(node.ChildAt(index));

            // Writing the same ID would still take the cache line from other CPUs.
            if (child.Id != node.ChildAt(index))
                node.SetLink(index, child.Id, items);
            node = child;
        }

        _path[0] = (node, (int)rank);
        return 0;
    }

    /// <summary>Updates the counts of the path's links above a level.</summary>
    private void AddItems(ref Tree tree, int level, long items)
    {
        tree.Count += items;
        for (level++; level <= tree.Level; level++)
            _path[level].Node.AddItems(_path[level].Index, items);
    }

    /// <summary>Inserts a cell into the path's node at a level, and splits nodes upward as needed.</summary>
    private void InsertCell(ref Tree tree, int level, int index, in Cell cell)
    {
        Node node = _path[level].Node;
        int length = node.LengthWith(cell);
        if (length <= MaxBytesAt(level) && node.Count < MaxCellsOf(tree, node))
        {
            Fit(ref tree, node, length).Insert(index, cell);
            _blobs.Retain(cell.Blob);
        }
        else if (level == 0 && _isLastLeaf && index == node.Count)
        {
            LinkSiblings(ref tree, RemoveSlack(ref tree, node), CreateNode(ref tree, 0, [cell], SlackOf(tree)));
        }
        else if (level == 0 && _isFirstLeaf && index == 0)
        {
            Node full = RemoveSlack(ref tree, node);
            LinkSiblings(ref tree, CreateNode(ref tree, 0, [cell], SlackOf(tree)), full);
        }
        else
        {
            Split(ref tree, node, index, cell);
        }
    }

    /// <summary>Replaces a node with two of about the same size, which also hold a new cell.</summary>
    private void Split(ref Tree tree, Node node, int index, in Cell cell)
    {
        Span<Cell> cells = stackalloc Cell[node.Count + 1];
        node.ReadCells(cells);
        cells[index..^1].CopyTo(cells[(index + 1)..]);
        cells[index] = cell;
        int weight = 0;
        foreach (ref readonly Cell each in cells)
            weight += each.Weight;
        int kept = 0;
        for (int leftWeight = 0; 2 * leftWeight < weight && kept < cells.Length - 1; kept++)
            leftWeight += cells[kept].Weight;
        Node left = CreateNode(ref tree, node.Level, cells[..kept]);
        Node right = CreateNode(ref tree, node.Level, cells[kept..]);
        ReleaseNode(ref tree, node);
        LinkSiblings(ref tree, left, right);
    }

    /// <summary>Puts two nodes in the place of the path's node at their level.</summary>
    private void LinkSiblings(ref Tree tree, Node left, Node right)
    {
        // Leaves need only as much of the right key as distinguishes it from the left one.
        int bufferBytes = tree.HasSharedMembers ? SharedMembers.MaxKeyBytes : 0;
        ReadOnlySpan<byte> key = _blobs.KeyOf(right, 0, stackalloc byte[bufferBytes]);
        if (right.IsLeaf && !key.IsEmpty)
        {
            ReadOnlySpan<byte> leftKey = _blobs.KeyOf(left, left.Count - 1, stackalloc byte[bufferBytes]);
            key = key[..Math.Min(key.Length, key.CommonPrefixLength(leftKey) + 1)];
        }

        ulong leftLink = Node.LinkTo(left);
        ulong rightLink = Node.LinkTo(right);
        ReadOnlySpan<byte> link = new(&rightLink, sizeof(ulong));
        int level = left.Level + 1;
        fixed (byte* pinned = key)
        {
            Cell separator = key.Length > Cell.MaxKeyBytes
                ? new Cell(right.Keys.IndexedAt(0), link, right.BlobAt(0))
                : new Cell(new ReadOnlySpan<byte>(pinned, key.Length), link);
            if (level > tree.Level)
            {
                tree.Root = CreateNode(ref tree, level, [new Cell([], new ReadOnlySpan<byte>(&leftLink, sizeof(ulong))), separator]).Id;
                tree.Level = (short)level;
                return;
            }

            (Node parent, int index) = _path[level];
            parent.SetLink(index, left.Id, left.Items);
            InsertCell(ref tree, level, index + 1, separator);
        }
    }

    /// <summary>Makes the capacity of a writable node at least <paramref name="length"/>, and not much more.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Node Fit(ref Tree tree, Node node, int length)
    {
        int capacity = NodeSlots.CapacityOf(node);
        return length <= capacity && capacity <= length + (length / 4) ? node : Refit(ref tree, node, length);
    }

    /// <summary>Shrinks the path's leaf when it stops being the first or last one. It can be full by its number of cells.</summary>
    private Node RemoveSlack(ref Tree tree, Node leaf)
    {
        _isFirstLeaf = false;
        _isLastLeaf = false;
        return Fit(ref tree, leaf, leaf.Length);
    }

    private Node Refit(ref Tree tree, Node node, int length)
    {
        int capacity = NodeSlots.CapacityOf(node);
        int slack = node.IsLeaf && (_isFirstLeaf || _isLastLeaf) ? SlackOf(tree) : 0;
        int wanted = Math.Max(length, Math.Min(length + slack, MaxBytesAt(node.Level)));

        // A node that has just grown must not shrink with the next removal.
        bool isTooLarge = capacity > NodeSlots.CapacityFor(wanted) + slack + (length / 8) + CacheHints.LineBytes;
        if (length <= capacity && !(isTooLarge && heap.TryReserveExtra(tree)))
            return node;
        Node resized = heap.Resize(node, wanted);
        tree.Bytes += NodeSlots.CapacityOf(resized) - capacity;
        return resized;
    }

    private static int SlackOf(in Tree tree) => (int)Math.Min(tree.Bytes / SlackDivisor, MaxLeafBytes);

    private Node CreateNode(ref Tree tree, int level, scoped ReadOnlySpan<Cell> cells, int minCapacity = 0)
    {
        Node node = heap.Create(level, cells, minCapacity);
        tree.Bytes += NodeSlots.BytesOf(node);
        return node;
    }

    private void ReleaseNode(ref Tree tree, Node node)
    {
        tree.Bytes -= NodeSlots.BytesOf(node);
        heap.Release(node);
    }
}
