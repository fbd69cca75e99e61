using System.Buffers;
using Grid.Formats.Buffers;

namespace Grid.Security.OrleansInternals;

/// <summary>Gives a pipe its segments from the <see cref="BytePool"/>, which limits the large ones that it keeps. Thread-safe.</summary>
internal sealed class SegmentPool : MemoryPool<byte>
{
    public static SegmentPool Instance { get; } = new();

    public override int MaxBufferSize => Array.MaxLength;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => new Segment(BytePool.Instance.Rent(Math.Max(minBufferSize, 1)));

    protected override void Dispose(bool disposing)
    {
    }

    private sealed class Segment(byte[] array) : IMemoryOwner<byte>
    {
        private byte[]? _array = array;

        public Memory<byte> Memory => _array;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _array, null) is { } rented)
                BytePool.Instance.Return(rented);
        }
    }
}
