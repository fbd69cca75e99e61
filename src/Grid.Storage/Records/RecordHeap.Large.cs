using System.Diagnostics.CodeAnalysis;

namespace Grid.Storage.Records;

/// <summary>Records too large for a slot.</summary>
internal sealed unsafe partial class RecordHeap
{
    /// <summary>The overhead of a managed array, in bytes.</summary>
    public const int ArrayHeaderBytes = 24;

    private LargeSlot[] _large = [];
    private int _largeCount;
    private int _freeLarge = None;

    /// <summary>The total size of the arrays, in bytes.</summary>
    public long LargeBytes { get; private set; }

    private long LargeTableBytes => (long)_large.Length * System.Runtime.CompilerServices.Unsafe.SizeOf<LargeSlot>();

    /// <summary>Returns the array at <paramref name="address"/>.</summary>
    public byte[] LargeAt(ulong address) => _large[(int)(address & (LargeBit - 1))].Array!;

    /// <summary>Returns the array at <paramref name="address"/> to a concurrent reader, or null if there is none.</summary>
    public byte[]? TryLargeAt(ulong address)
    {
        LargeSlot[] table = Volatile.Read(ref _large);
        ulong index = address & (LargeBit - 1);
        return index < (ulong)table.Length ? Volatile.Read(ref table[index].Array) : null;
    }

    /// <summary>Allocates an array of <paramref name="length"/> bytes and its address.</summary>
    public byte[] AllocateLarge(int length, out ulong address)
    {
        byte[] array = pool.Allocate(length);
        address = AddLarge(array, isShared: false);
        return array;
    }

    /// <summary>Takes ownership of an array, and returns its address.</summary>
    /// <param name="array">The array.</param>
    /// <param name="isShared">Whether a snapshot may read its value.</param>
    public ulong AddLarge(byte[] array, bool isShared)
    {
        int index = _freeLarge;
        if (index >= 0)
        {
            _freeLarge = _large[index].NextFree;
        }
        else
        {
            if (_largeCount == _large.Length)
            {
                LargeSlot[] larger = new LargeSlot[Math.Max(4, _large.Length * 2)];
                _large.CopyTo(larger, 0);
                Volatile.Write(ref _large, larger);
            }

            index = _largeCount++;
        }

        _large[index] = new LargeSlot { Array = array, Expiry = long.MaxValue, IsShared = isShared };
        LargeBytes += array.Length + ArrayHeaderBytes;
        pool.Memory.Take(array.Length + ArrayHeaderBytes);
        return LargeBit | (uint)index;
    }

    /// <summary>Returns whether <see cref="ShareLarge"/> has made the value of an array immutable.</summary>
    public bool IsShared(ulong address) => _large[(int)(address & (LargeBit - 1))].IsShared;

    /// <summary>
    /// Returns whether a record of <paramref name="length"/> bytes can overwrite the array: it fits, wastes at most an eighth, and no
    /// snapshot shares the array.
    /// </summary>
    public bool CanReuseLarge(ulong address, int length)
    {
        ref LargeSlot slot = ref _large[(int)(address & (LargeBit - 1))];
        int capacity = slot.Array!.Length;
        return !slot.IsShared && length <= capacity && length >= capacity - (capacity / 8);
    }

    /// <summary>Shares the array with a snapshot, which makes its value immutable.</summary>
    public byte[] ShareLarge(ulong address)
    {
        ref LargeSlot slot = ref _large[(int)(address & (LargeBit - 1))];
        slot.IsShared = true;
        return slot.Array!;
    }

    /// <summary>Records that the record at <paramref name="address"/> no longer has an expiry.</summary>
    public void NoteNoExpiry(ulong address)
    {
        if ((address & LargeBit) != 0)
            _large[(int)(address & (LargeBit - 1))].Expiry = long.MaxValue;
    }

    private void FreeLarge(ulong address)
    {
        int index = (int)(address & (LargeBit - 1));
        int bytes = _large[index].Array!.Length + ArrayHeaderBytes;
        LargeBytes -= bytes;
        pool.Memory.Drop(bytes);
        _large[index] = new LargeSlot { Expiry = long.MaxValue, NextFree = _freeLarge };
        _freeLarge = index;
    }

    private void DropLarge()
    {
        pool.Memory.Drop(LargeBytes);
        _large = [];
        _largeCount = 0;
        LargeBytes = 0;
    }

    [SuppressMessage("Performance", "CA1815", Justification = "Never compared.")]
    private struct LargeSlot
    {
        public byte[]? Array;

        /// <summary>A copy of the record's expiry, or the maximum value if the record has none or the slot is free.</summary>
        public long Expiry;
        public int NextFree;
        public bool IsShared;
    }
}
