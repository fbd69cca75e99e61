using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Grid.Formats.Collections;
using Grid.Storage.Records;

namespace Grid.Storage.Collections;

/// <summary>The data that cells keep outside their nodes. Each cell that refers to a blob holds one reference to it.</summary>
/// <remarks>
/// A positive number stands for an array with a whole item that is too large for a node, a negative one for one of the
/// <see cref="SharedMembers"/>, and 0 for no blob.
/// </remarks>
internal sealed class BlobTable(PagePool pool, NodeSlots slots)
{
    private readonly List<Blob> _blobs = [default];
    private readonly Stack<int> _free = new();
    private byte[]? _reserved;

    /// <summary>The total size of the arrays, in bytes.</summary>
    public long Bytes { get; private set; }

    public SharedMembers Members { get; } = new(slots);

    /// <summary>Returns the item in an array.</summary>
    public Item this[int number]
    {
        get
        {
            Blob blob = _blobs[number];
            return new Item(blob.Array.AsSpan(0, blob.KeyLength), blob.Array.AsSpan(blob.KeyLength));
        }
    }

    /// <summary>Returns the key of a cell, wherever it is stored.</summary>
    /// <param name="node">The node.</param>
    /// <param name="index">The cell's index.</param>
    /// <param name="buffer">Space for the key, which only a cell with a shared member needs.</param>
    public ReadOnlySpan<byte> KeyOf(Node node, int index, Span<byte> buffer)
    {
        int number = node.BlobAt(index);
        ReadOnlySpan<byte> start = number > 0 ? this[number].Key : node.Keys.IndexedAt(index);
        if (number >= 0)
            return start;
        start = SharedMembers.KeyStartOf(start);
        ReadOnlySpan<byte> member = Members[number];
        start.CopyTo(buffer);
        member.CopyTo(buffer[start.Length..]);
        return buffer[..(start.Length + member.Length)];
    }

    /// <summary>Compares the key of a cell with another one. It reads a shared member only if the start of the keys is equal.</summary>
    public int CompareKey(Node node, int index, ReadOnlySpan<byte> key)
    {
        int number = node.BlobAt(index);
        ReadOnlySpan<byte> start = number > 0 ? this[number].Key : node.Keys.IndexedAt(index);
        if (number >= 0)
            return start.SequenceCompareTo(key);
        start = SharedMembers.KeyStartOf(start);
        int order = CompareStart(start, key);
        return order != 0 ? order : Members[number].SequenceCompareTo(key[start.Length..]);
    }

    /// <summary>Loads all shared members of a leaf at once, which overlaps their cache misses.</summary>
    public void PrefetchMembers(Node leaf)
    {
        for (int i = 0; i < leaf.Count; i++)
        {
            if (leaf.BlobAt(i) is < 0 and int number)
                Members.Prefetch(number);
        }
    }

    public int BytesOf(int number) => number switch
    {
        0 => 0,
        < 0 => Members.BytesOf(number),
        _ => _blobs[number].Array!.Length + RecordHeap.ArrayHeaderBytes,
    };

    /// <summary>Returns the memory that consecutive cells use outside their node.</summary>
    public long BytesOf(Node node, int index, int count)
    {
        long bytes = 0;
        for (int i = index; node.HasBlobs && i < index + count; i++)
            bytes += BytesOf(node.BlobAt(i));
        return bytes;
    }

    /// <summary>Allocates an item's array in advance, so that the next <see cref="Add"/> of it cannot run out of memory.</summary>
    public void Reserve(Item item) => _reserved = pool.Allocate(item.Key.Length + item.Value.Length);

    /// <summary>Stores an item that needs an array, and returns the number. The caller must then put it in a cell.</summary>
    public int Add(Item item)
    {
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

    /// <summary>Stores a copy of a blob, and returns its number. The caller must then put it in a cell.</summary>
    public int Duplicate(int number) => number < 0 ? Members.Add(Members[number]) : Add(this[number]);

    public void Retain(int number)
    {
        if (number > 0)
            CollectionsMarshal.AsSpan(_blobs)[number].References++;
        else if (number < 0)
            Members.Retain(number);
    }

    /// <summary>Releases the references of consecutive cells.</summary>
    public void Release(Node node, int index, int count)
    {
        for (int i = index; node.HasBlobs && i < index + count; i++)
            Release(node.BlobAt(i));
    }

    public void Release(int number)
    {
        if (number < 0)
            Members.Release(number);
        if (number <= 0 || --CollectionsMarshal.AsSpan(_blobs)[number].References > 0)
            return;
        Bytes -= BytesOf(number);
        pool.Memory.Drop(BytesOf(number));
        _blobs[number] = default;
        _free.Push(number);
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

    /// <summary>Compares the tag, or the tag and the score, that precede a shared member with the start of a key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int CompareStart(ReadOnlySpan<byte> start, ReadOnlySpan<byte> key)
    {
        if (key.Length < start.Length)
            return start.SequenceCompareTo(key);
        if (start[0] != key[0] || start.Length == SortedSetLayout.MemberPrefixBytes)
            return start[0] - key[0];
        return BinaryPrimitives.ReadUInt64BigEndian(start[1..]).CompareTo(BinaryPrimitives.ReadUInt64BigEndian(key[1..]));
    }

    private struct Blob
    {
        public byte[]? Array;
        public int KeyLength;
        public int References;
    }
}
