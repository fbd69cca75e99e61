using System.Numerics;
using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Allocates the memory of one store's tree nodes: slots of several sizes, in pages that each hold one size.</summary>
/// <remarks>
/// Trees refer to nodes by ID, so resizing or moving a node changes only its entry in the table of addresses. Each size uses its slots in
/// order. Compaction moves the last node into a hole, which frees whole pages whatever the order of deletions.
/// </remarks>
internal sealed unsafe class NodeSlots(PagePool pool)
{
    public const int PageLog2 = 14;

    private const int PageBytes = 1 << PageLog2;
    private const int MaxNodeBytes = PageBytes / 2;
    private const int MaxSparePages = 16;
    private const int MaxUnreportedBytes = 16 << 10;

    /// <summary>Writes compact the heap only while the holes exceed this size plus a fraction of the nodes.</summary>
    private const int IgnoredHoleBytes = 128 << 10;
    private const int HolesDivisor = 16;

    private static readonly int[] NodeSizes = CreateNodeSizes();

    /// <summary>The sizes between those of the small nodes are for data that never grows.</summary>
    private static readonly int[] Sizes = [.. NodeSizes.Concat([80, 112, 144, 176, 208, 224, 240, 288, 352, 416, 480]).Order()];
    private static readonly byte[] NodeClassOfWords = CreateLookup(NodeSizes);
    private static readonly byte[] FixedClassOfWords = CreateLookup(Sizes);

    private readonly SizeClass[] _classes = new SizeClass[Sizes.Length];
    private readonly Stack<ulong> _sparePages = new();

    /// <summary>Each ID's address. The entry of an unused ID holds the next unused one.</summary>
    private nint[] _addresses = [];
    private int _firstUnusedId;
    private int _highestId;
    private int _nodes;
    private ulong _classesWithHoles;
    private long _holeBytes;
    private long _pages;
    private long _reportedFreeBytes;

    /// <summary>The total of <see cref="BytesOf"/> for all nodes.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of nodes that compaction has moved.</summary>
    public long Moves { get; private set; }

    public bool NeedsCompaction => _holeBytes > IgnoredHoleBytes + (Bytes / HolesDivisor);

    public Node this[int id]
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new((byte*)_addresses[id]);
    }

    public static int CapacityOf(Node node) => Sizes[node.Header.SizeClass];

    /// <summary>Returns the capacity that a node of a length gets.</summary>
    public static int CapacityFor(int length) => Sizes[ClassOf(length)];

    /// <summary>Returns the memory of a node's slot and address.</summary>
    public static int BytesOf(Node node) => CapacityOf(node) + sizeof(long);

    /// <summary>Returns whether a number of allocations of any size cannot run out of memory.</summary>
    public bool HasReserved(int nodes) => _sparePages.Count >= nodes && _nodes + nodes < _addresses.Length;

    /// <summary>Makes <see cref="HasReserved"/> true.</summary>
    public void Reserve(int nodes)
    {
        ReserveIds(nodes);
        while (_sparePages.Count < nodes)
            _sparePages.Push(RentPage());
    }

    /// <summary>Allocates a node. Only its ID and size class are initialized.</summary>
    public Node Allocate(int length) => AllocateIn(ClassOf(length));

    /// <summary>Like <see cref="Allocate"/>, for data that is never resized or copied.</summary>
    public Node AllocateFixed(int length) => AllocateIn(FixedClassOfWords[(length + 7) >> 3]);

    /// <summary>Moves a node to a slot for <paramref name="length"/> bytes, which is at least its length.</summary>
    public Node Resize(Node node, int length) => Move(node, ClassOf(length));

    public void Free(Node node)
    {
        _addresses[node.Id] = _firstUnusedId;
        _firstUnusedId = node.Id;
        _nodes--;
        FreeSlot(node);
    }

    /// <summary>Fills one hole, or drops the holes at the end of a page. It can move any node, and allocates nothing.</summary>
    /// <returns>False if there was no hole.</returns>
    public bool CompactOnce()
    {
        if (_classesWithHoles == 0)
            return false;
        int sizeClass = BitOperations.Log2(_classesWithHoles);
        ref SizeClass state = ref _classes[sizeClass];
        Node last = SlotAt(sizeClass, state.Slots - 1);
        if (last.Id != 0)
        {
            Move(last, sizeClass);
            Moves++;
        }

        for (; last.Id == 0; last = SlotAt(sizeClass, state.Slots - 1))
        {
            Unlink(sizeClass, (Hole*)last.Start);
            if (--state.Slots % (PageBytes / Sizes[sizeClass]) == 0)
            {
                DropLastPage(ref state);
                break;
            }
        }

        return true;
    }

    /// <summary>Returns the spare pages to the pool, and makes the memory budget exact.</summary>
    public void Trim()
    {
        while (_sparePages.TryPop(out ulong page))
            ReturnPage(page);
        if (_pages == 0 && _addresses.Length > 0)
        {
            _addresses = [];
            _firstUnusedId = 0;
            _highestId = 0;
            Array.Clear(_classes);
        }

        ReportFreeBytes(tolerance: 0);
    }

    private static int ClassOf(int length) => NodeClassOfWords[(length + 7) >> 3];

    /// <summary>Lists the sizes of nodes. The larger ones divide a page evenly.</summary>
    private static int[] CreateNodeSizes()
    {
        int[] slotsPerPage = [25, 22, 20, 18, 16, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2];
        return [64, 96, 128, 160, 192, 256, 320, 384, 448, 512, 576, .. slotsPerPage.Select(static slots => (PageBytes / slots) & ~7)];
    }

    /// <summary>Maps each length, in words of 8 bytes, to the class of the smallest of some sizes that holds it.</summary>
    private static byte[] CreateLookup(int[] sizes) => [.. Enumerable.Range(0, (MaxNodeBytes / 8) + 1)
        .Select(words => (byte)Array.IndexOf(Sizes, Array.Find(sizes, size => size >= 8 * words)))];

    private Node AllocateIn(int sizeClass)
    {
        ReserveIds(1);
        Node node = TakeSlot(sizeClass);
        int id = _firstUnusedId;
        if (id == 0)
            id = ++_highestId;
        else
            _firstUnusedId = (int)_addresses[id];
        node.Header.Id = id;
        _addresses[id] = (nint)node.Start;
        _nodes++;
        return node;
    }

    private void ReserveIds(int nodes)
    {
        if (_nodes + nodes < _addresses.Length)
            return;
        if (_nodes + nodes >= 1 << Node.IdBits)
            throw new InsufficientMemoryException($"A shard has reached its limit of {1 << Node.IdBits:N0} tree nodes. Use more shards.");
        Array.Resize(ref _addresses, (int)BitOperations.RoundUpToPowerOf2((uint)(_nodes + nodes + 1)));
    }

    private Node Move(Node node, int sizeClass)
    {
        Node moved = TakeSlot(sizeClass);
        Unsafe.CopyBlockUnaligned(moved.Start, node.Start, (uint)node.Length);
        moved.Header.SizeClass = (byte)sizeClass;
        _addresses[node.Id] = (nint)moved.Start;
        FreeSlot(node);
        return moved;
    }

    private Node TakeSlot(int sizeClass)
    {
        ref SizeClass state = ref _classes[sizeClass];
        Node node = new((byte*)state.FirstHole);
        if (state.FirstHole is not null)
        {
            Unlink(sizeClass, state.FirstHole);
        }
        else
        {
            if (state.Slots % (PageBytes / Sizes[sizeClass]) == 0)
                (state.Pages ??= []).Add(_sparePages.TryPop(out ulong spare) ? spare : RentPage());
            node = SlotAt(sizeClass, state.Slots++);
        }

        node.Header.SizeClass = (byte)sizeClass;
        Bytes += BytesOf(node);
        ReportFreeBytes(MaxUnreportedBytes);
        return node;
    }

    private void FreeSlot(Node node)
    {
        int sizeClass = node.Header.SizeClass;
        ref SizeClass state = ref _classes[sizeClass];
        Bytes -= BytesOf(node);
        var hole = (Hole*)node.Start;
        *hole = new Hole { Next = state.FirstHole, Id = 0 };
        if (state.FirstHole is not null)
            state.FirstHole->Previous = hole;
        state.FirstHole = hole;
        _classesWithHoles |= 1UL << sizeClass;
        _holeBytes += Sizes[sizeClass];
        ReportFreeBytes(MaxUnreportedBytes);
    }

    private void Unlink(int sizeClass, Hole* hole)
    {
        ref SizeClass state = ref _classes[sizeClass];
        if (hole->Next is not null)
            hole->Next->Previous = hole->Previous;
        if (hole->Previous is not null)
            hole->Previous->Next = hole->Next;
        else
            state.FirstHole = hole->Next;
        if (state.FirstHole is null)
            _classesWithHoles &= ~(1UL << sizeClass);
        _holeBytes -= Sizes[sizeClass];
    }

    private Node SlotAt(int sizeClass, int slot)
    {
        (int page, int index) = Math.DivRem(slot, PageBytes / Sizes[sizeClass]);
        return new Node(pool.At(_classes[sizeClass].Pages![page]) + (index * Sizes[sizeClass]));
    }

    private void DropLastPage(ref SizeClass state)
    {
        ulong page = state.Pages![^1];
        state.Pages.RemoveAt(state.Pages.Count - 1);
        if (_sparePages.Count < MaxSparePages)
            _sparePages.Push(page);
        else
            ReturnPage(page);
    }

    private ulong RentPage()
    {
        ulong page = pool.Rent(PageLog2);
        _pages++;
        ReportFreeBytes(tolerance: 0);
        return page;
    }

    private void ReturnPage(ulong page)
    {
        _pages--;
        ReportFreeBytes(tolerance: 0);
        pool.Return(page);
    }

    /// <summary>The pool charges whole pages to the budget. Free slots are subtracted, because new data can use them.</summary>
    private void ReportFreeBytes(int tolerance)
    {
        long change = (_pages << PageLog2) - Bytes - _reportedFreeBytes;
        if (Math.Abs(change) <= tolerance)
            return;
        pool.Memory.Take(-change);
        _reportedFreeBytes += change;
    }

    private struct SizeClass
    {
        public List<ulong>? Pages;

        /// <summary>The number of slots that are nodes or holes. The rest of the last page is untouched.</summary>
        public int Slots;
        public Hole* FirstHole;
    }

    /// <summary>A free slot in a doubly linked list. Its ID is at the same offset as that of a <see cref="NodeHeader"/>.</summary>
    private struct Hole
    {
        public int Id;
        public Hole* Next;
        public Hole* Previous;
    }
}
