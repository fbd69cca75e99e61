using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Creates and frees the tree nodes of one store, and decides which of them must be copied before a write.</summary>
/// <remarks>
/// <para>
/// A node is shared if its version is at most the base version of an active snapshot. Writers copy shared nodes and retire the originals,
/// which are freed when no snapshot that began earlier is active.
/// </para>
/// <para>
/// A draft treats every stored node as shared and retires nothing, so it leaves the store unchanged. Discard the drafts before the next
/// mutation.
/// </para>
/// </remarks>
internal sealed unsafe class NodeHeap
{
    private const ulong DraftVersion = ulong.MaxValue;

    private readonly PagePool _pool;
    private readonly NodeSlots _slots;
    private readonly List<int> _drafts = [];
    private readonly Queue<Retired> _retired = new();

    /// <summary>The roots of subtrees that nothing refers to.</summary>
    private readonly Stack<int> _garbage = new();
    private ulong _version;
    private ulong _firstPrivateVersion;

    public NodeHeap(PagePool pool)
    {
        _pool = pool;
        _slots = new NodeSlots(pool);
        Blobs = new BlobTable(pool, _slots);
    }

    public BlobTable Blobs { get; }

    /// <summary>The memory of all nodes and blobs, including retired ones.</summary>
    public long Bytes => _slots.Bytes + Blobs.Bytes;

    /// <summary>The memory that is retained for snapshots.</summary>
    public long RetiredBytes { get; private set; }

    /// <inheritdoc cref="NodeSlots.Moves"/>
    public long Moves => _slots.Moves;

    /// <summary>Whether writes should call <see cref="Reclaim"/>.</summary>
    public bool HasWork => _garbage.Count > 0 || _retired.Count > 0 || _slots.NeedsCompaction;

    private bool IsDraft => _version == DraftVersion;

    public Node this[int id]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _slots[id];
    }

    /// <summary>Makes the following writes part of a mutation.</summary>
    /// <param name="version">The mutation's version.</param>
    /// <param name="firstPrivateVersion">The lowest version that no snapshot can see.</param>
    public void BeginMutation(ulong version, ulong firstPrivateVersion)
    {
        _version = version;
        _firstPrivateVersion = firstPrivateVersion;
    }

    /// <summary>Makes the following writes part of a draft.</summary>
    public void BeginDraft() => BeginMutation(DraftVersion, DraftVersion);

    public void DiscardDrafts()
    {
        foreach (int id in _drafts)
            Free(_slots[id]);
        _drafts.Clear();
    }

    /// <summary>Rents enough memory for one edit of a tree, so that the edit cannot run out of memory halfway.</summary>
    public void Reserve(in Tree tree) => _slots.Reserve(NodesPerEdit(tree));

    /// <summary>Returns whether an edit can allocate one node that it does not need, in order to use less memory afterward.</summary>
    public bool TryReserveExtra(in Tree tree)
    {
        int nodes = NodesPerEdit(tree) + 1;
        if (_pool.Memory.IsExhausted)
            return _slots.HasReserved(nodes);
        try
        {
            _slots.Reserve(nodes);
            return true;
        }
        catch (OutOfMemoryException)
        {
            return false;
        }
    }

    /// <summary>Creates a node with copies of cells.</summary>
    /// <param name="level">The height above the leaves.</param>
    /// <param name="cells">The cells.</param>
    /// <param name="minCapacity">The capacity to allocate even if the cells need less.</param>
    public Node Create(int level, ReadOnlySpan<Cell> cells, int minCapacity = 0)
    {
        Node.NodeShape shape = new(cells);
        Node node = Allocate(Math.Max(shape.Length, minCapacity));
        node.Header.Version = _version;
        node.Header.Level = (byte)level;
        node.WriteCells(cells, shape);
        RetainBlobs(node);
        return node;
    }

    /// <summary>Creates a node with the capacity, the children and the blobs of another one.</summary>
    public Node Duplicate(Node node)
    {
        Node copy = Allocate(NodeSlots.CapacityOf(node));
        int id = copy.Id;
        Unsafe.CopyBlockUnaligned(copy.Start, node.Start, (uint)node.Length);
        copy.Header.Id = id;
        copy.Header.Version = _version;
        RetainBlobs(copy);
        return copy;
    }

    /// <summary>Changes the capacity of a writable node. It keeps its ID.</summary>
    public Node Resize(Node node, int length) => _slots.Resize(node, length);

    /// <summary>Returns the node itself, or a copy of the same capacity that must replace it if it is shared.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Node Writable(int id)
    {
        Node node = _slots[id];
        return node.Header.Version >= _firstPrivateVersion ? node : Copy(node);
    }

    /// <summary>Releases one node, without its children.</summary>
    public void Release(Node node)
    {
        if (IsDraft)
            return;
        if (node.Header.Version >= _firstPrivateVersion)
            Free(node);
        else
            Retire(new Retired(node.Id, _version, NodeSlots.BytesOf(node) + Blobs.BytesOf(node, 0, node.Count), IsTree: false));
    }

    /// <summary>Releases a whole tree that the current mutation removes. <see cref="Reclaim"/> frees it gradually.</summary>
    public void Release(in Tree tree)
    {
        if (_firstPrivateVersion == 0)
            Abandon(tree);
        else
            Retire(new Retired(tree.Root, _version, tree.Bytes, IsTree: true));
    }

    /// <summary>Releases a whole tree that no snapshot can see.</summary>
    public void Abandon(in Tree tree)
    {
        if (_slots[tree.Root].Header.Version != DraftVersion)
            _garbage.Push(tree.Root);
    }

    /// <summary>Frees a subtree that nothing refers to at once. It allocates no node.</summary>
    /// <param name="node">Its root.</param>
    /// <param name="children">The number of leading children that belong to it.</param>
    public void FreeSubtree(Node node, int children)
    {
        for (int i = 0; !node.IsLeaf && i < children; i++)
            FreeSubtree(_slots[node.ChildAt(i)], _slots[node.ChildAt(i)].Count);
        Free(node);
    }

    /// <summary>Frees about <paramref name="bytes"/> of released trees. It moves no node.</summary>
    public void FreeGarbage(long bytes)
    {
        for (long target = Bytes - bytes; _garbage.Count > 0 && Bytes > target;)
            FreeNextGarbage();
    }

    /// <summary>Frees or moves up to <paramref name="maxNodes"/> nodes. It invalidates every <see cref="TreeReader"/>.</summary>
    /// <param name="maxNodes">The work limit.</param>
    /// <param name="oldestBase">The lowest base version of the active snapshots, or the maximum value if there are none.</param>
    /// <returns>Whether there may be more to do now.</returns>
    public bool Reclaim(int maxNodes, ulong oldestBase)
    {
        for (; maxNodes > 0; maxNodes--)
        {
            if (_garbage.Count > 0)
            {
                FreeNextGarbage();
            }
            else if (_retired.TryPeek(out Retired retired) && retired.Version <= oldestBase)
            {
                RetiredBytes -= _retired.Dequeue().Bytes;
                if (retired.IsTree)
                    _garbage.Push(retired.Id);
                else
                    Free(_slots[retired.Id]);
            }
            else if (!_slots.CompactOnce())
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns the spare pages to the pool, frees the tables that are empty, and makes the memory budget exact.</summary>
    public void Trim()
    {
        _slots.Trim();
        Blobs.Trim();
        if (_retired.Count == 0)
            _retired.TrimExcess();
    }

    /// <summary>At each level, an edit can copy a node and split it in two. It can also add a root, and a shared member.</summary>
    private static int NodesPerEdit(in Tree tree) => (3 * (tree.Level + 1)) + (tree.Coding == TreeCoding.SharedMembers ? 2 : 1);

    private void FreeNextGarbage()
    {
        Node node = _slots[_garbage.Pop()];
        for (int i = 0; !node.IsLeaf && i < node.Count; i++)
            _garbage.Push(node.ChildAt(i));
        Free(node);
    }

    private Node Allocate(int length)
    {
        Node node = _slots.Allocate(length);
        if (IsDraft)
            _drafts.Add(node.Id);
        return node;
    }

    private Node Copy(Node node)
    {
        Node copy = Duplicate(node);
        Release(node);
        return copy;
    }

    private void RetainBlobs(Node node)
    {
        for (int i = 0; node.HasBlobs && i < node.Count; i++)
            Blobs.Retain(node.BlobAt(i));
    }

    private void Retire(in Retired retired)
    {
        _retired.Enqueue(retired);
        RetiredBytes += retired.Bytes;
    }

    private void Free(Node node)
    {
        Blobs.Release(node, 0, node.Count);
        _slots.Free(node);
    }

    /// <summary>A node or tree that the mutation with <paramref name="Version"/> removed.</summary>
    private readonly record struct Retired(int Id, ulong Version, long Bytes, bool IsTree);
}
