using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class ReusableBufferTests
{
    [Fact]
    public void A_buffer_that_stays_empty_rents_nothing()
    {
        ReusableBuffer buffer = new();
        long before = GC.GetAllocatedBytesForCurrentThread();
        buffer.Truncate();
        buffer.Write([]);
        int length = buffer.Span.Length;
        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
        Assert.Equal(0, length);
    }

    [Fact]
    public void A_short_first_write_rents_a_short_array_that_can_grow()
    {
        ReusableBuffer buffer = new();
        buffer.Write("short"u8);
        Assert.InRange(buffer.Buffer.Capacity, 5, 16);
        buffer.Write(new byte[1000]);
        Assert.Equal([.. "short"u8, .. new byte[1000]], buffer.Span.ToArray());
        buffer.Clear(isReused: false);
    }
}
