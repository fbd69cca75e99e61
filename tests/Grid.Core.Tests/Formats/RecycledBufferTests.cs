using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>A thread reuses a buffer only after its last reference has ended.</summary>
public sealed class RecycledBufferTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(256)]
    [InlineData(257)]
    [InlineData(4096)]
    public void A_recycled_buffer_is_unusable_until_it_is_rented_again_and_is_then_empty(int bytes)
    {
        PooledBuffer buffer = PooledBuffer.RentRecyclable(bytes);
        Assert.True(buffer.Capacity >= bytes);
        buffer.Write(new byte[bytes]);

        buffer.HandOver().RecycleReceived();

        Assert.Throws<ObjectDisposedException>(buffer.Retain);
        Assert.Same(buffer, PooledBuffer.RentRecyclable(bytes));
        Assert.Equal((0, false), (buffer.Length, buffer.IsHandedOver));
    }

    [Fact]
    public void A_shared_buffer_keeps_its_bytes()
    {
        PooledBuffer buffer = PooledBuffer.RentRecyclable(1);
        buffer.Write([7]);

        buffer.Retain().Recycle();

        Assert.NotSame(buffer, PooledBuffer.RentRecyclable(1));
        Assert.Equal([7], buffer.Span.ToArray());
    }

    [Fact]
    public void A_thread_keeps_64_KiB_of_each_size()
    {
        PooledBuffer[] first = RentMany();
        Array.ForEach(first, static buffer => buffer.Recycle());

        Assert.Equal(16, first.Intersect(RentMany()).Count());

        static PooledBuffer[] RentMany() => [.. Enumerable.Range(0, 50).Select(static _ => PooledBuffer.RentRecyclable(4096))];
    }
}
