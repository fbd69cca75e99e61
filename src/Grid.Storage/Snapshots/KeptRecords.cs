using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Storage.Records;

namespace Grid.Storage.Snapshots;

/// <summary>Stores one snapshot's copies of overwritten records. They are appended to dedicated pages and freed together.</summary>
/// <remarks>
/// A node holds the address of the next node in its bucket (8 bytes), the hash (8) and the record. For a large record, only the header and
/// the key are copied, and the value is shared. Its key length field then holds the index of the array and the key in a list.
/// </remarks>
internal sealed unsafe class KeptRecords(PagePool pool)
{
    private const int NodeHeaderBytes = 16;
    private const int SmallPages = 4;

    private readonly List<ulong> _pages = [];
    private readonly List<(byte[] Array, byte[] Key)> _arrays = [];
    private byte* _free;
    private int _left;
    private long _arrayBytes;

    /// <summary>The total size of the pages and shared arrays, in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>Number of records kept.</summary>
    public long Count { get; private set; }

    /// <summary>Copies a record and prepends it to the chain at <paramref name="head"/>.</summary>
    public void Add(ref nint head, ulong hash, RecordHeap heap, ulong address)
    {
        ref byte source = ref heap.At(address);
        var record = new Record(ref source);
        int length = record.IsLarge ? Record.LargeHeaderBytes : record.Length;
        byte* node = Take(NodeHeaderBytes + length);
        *(nint*)node = head;
        *(ulong*)(node + sizeof(nint)) = hash;
        Unsafe.CopyBlockUnaligned(ref node[NodeHeaderBytes], ref source, (uint)length);
        if (record.IsLarge)
        {
            byte[] array = heap.ShareLarge(address);
            Unsafe.WriteUnaligned(node + NodeHeaderBytes + Record.SmallHeaderBytes, _arrays.Count);
            _arrays.Add((array, record.Key.ToArray()));
            Bytes += array.Length + RecordHeap.ArrayHeaderBytes;
            _arrayBytes += array.Length + RecordHeap.ArrayHeaderBytes;
            pool.Memory.Take(array.Length + RecordHeap.ArrayHeaderBytes);
        }

        head = (nint)node;
        Count++;
    }

    public static nint Next(nint node) => *(nint*)node;

    public static ulong Hash(nint node) => *(ulong*)(node + sizeof(nint));

    /// <summary>Returns a copied record, whose key, expiry and version must be taken from the output parameters.</summary>
    public Record Open(nint node, out ReadOnlySpan<byte> key, out long expiry, out ulong version)
    {
        var stamp = new Record(ref *((byte*)node + NodeHeaderBytes));
        expiry = stamp.Expiry;
        version = stamp.Version;
        key = stamp.IsLarge ? _arrays[stamp.KeyLength].Key : stamp.Key;
        return stamp.IsLarge ? new Record(ref MemoryMarshal.GetArrayDataReference(_arrays[stamp.KeyLength].Array)) : stamp;
    }

    /// <summary>Releases all pages and arrays.</summary>
    public void Free()
    {
        foreach (ulong page in _pages)
            pool.Return(page);
        _pages.Clear();
        _arrays.Clear();
        pool.Memory.Drop(_arrayBytes);
        _arrayBytes = 0;
        _free = null;
        _left = 0;
        Bytes = 0;
    }

    private byte* Take(int bytes)
    {
        bytes = (bytes + 7) & ~7;
        if (bytes > _left)
        {
            int log2 = _pages.Count < SmallPages && bytes <= 1 << PagePool.SmallestPageLog2
                ? PagePool.SmallestPageLog2
                : PagePool.LargestPageLog2;
            ulong page = pool.Rent(log2);
            _pages.Add(page);
            _free = pool.At(page);
            _left = 1 << log2;
            Bytes += _left;
        }

        byte* taken = _free;
        _free += bytes;
        _left -= bytes;
        return taken;
    }
}
