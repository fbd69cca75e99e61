using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Collections;
using Grid.Storage.Records;

namespace Grid.Storage.Collections;

/// <summary>The arrays of items that are too large for a node. Each cell that refers to an array holds one reference to it.</summary>
/// <remarks>The number 0 stands for no blob.</remarks>
internal sealed class BlobTable(PagePool pool)
{
    private readonly List<Blob> _blobs = [default];
    private readonly Stack<int> _free = new();
    private byte[]? _reserved;

    /// <summary>The total size of the arrays, in bytes.</summary>
    public long Bytes { get; private set; }

    public Item this[int number]
    {
        get
        {
            Blob blob = _blobs[number];
            return new Item(blob.Array.AsSpan(0, blob.KeyLength), blob.Array.AsSpan(blob.KeyLength));
        }
    }

    /// <summary>Returns the key of a cell, wherever it is stored.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> KeyOf(Node node, int index) =>
        node.BlobAt(index) is not 0 and int blob ? this[blob].Key : node.Keys.IndexedAt(index);

    public int BytesOf(int number) => number == 0 ? 0 : _blobs[number].Array!.Length + RecordHeap.ArrayHeaderBytes;

    /// <summary>Returns the memory that consecutive cells use outside their node.</summary>
    public long BytesOf(Node node, int index, int count)
    {
        long bytes = 0;
        for (int i = index; node.HasBlobs && i < index + count; i++)
            bytes += BytesOf(node.BlobAt(i));
        return bytes;
    }

    /// <summary>Allocates in advance, so that the next <see cref="Add"/> of this item cannot run out of memory.</summary>
    public void Reserve(Item item) => _reserved = Cell.NeedsBlob(item) ? pool.Allocate(item.Key.Length + item.Value.Length) : null;

    /// <summary>Stores an item if it needs a blob, and returns the number. The caller must then put it in a cell.</summary>
    public int Add(Item item)
    {
        if (!Cell.NeedsBlob(item))
            return 0;
        int length = item.Key.Length + item.Value.Length;
        byte[] array = _reserved?.Length == length ? _reserved : pool.Allocate(length);
        _reserved = null;
        item.Key.CopyTo(array);
        item.Value.CopyTo(array.AsSpan(item.Key.Length));
        if (!_free.TryPop(out int number))
        {
            number = _blobs.Count;
            _blobs.Add(default);
        }

        _blobs[number] = new Blob { Array = array, KeyLength = item.Key.Length };
        Bytes += BytesOf(number);
        pool.Memory.Take(BytesOf(number));
        return number;
    }

    public void Retain(int number)
    {
        if (number != 0)
            CollectionsMarshal.AsSpan(_blobs)[number].References++;
    }

    /// <summary>Releases the references of consecutive cells.</summary>
    public void Release(Node node, int index, int count)
    {
        for (int i = index; node.HasBlobs && i < index + count; i++)
        {
            int number = node.BlobAt(i);
            if (number == 0 || --CollectionsMarshal.AsSpan(_blobs)[number].References > 0)
                continue;
            Bytes -= BytesOf(number);
            pool.Memory.Drop(BytesOf(number));
            _blobs[number] = default;
            _free.Push(number);
        }
    }

    /// <summary>Frees the table if it has no blobs.</summary>
    public void Trim()
    {
        _reserved = null;
        if (Bytes > 0 || _free.Count == 0)
            return;
        _blobs.RemoveRange(1, _blobs.Count - 1);
        _blobs.TrimExcess();
        _free.Clear();
        _free.TrimExcess();
    }

    private struct Blob
    {
        public byte[]? Array;
        public int KeyLength;
        public int References;
    }
}
