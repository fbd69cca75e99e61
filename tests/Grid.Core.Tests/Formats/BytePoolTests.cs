using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Idle buffers are reused, but never keep memory from the data.</summary>
public sealed class BytePoolTests
{
    private const int LargeBytes = (1 << 20) + 1;

    private readonly BytePool _pool = new(heapBytes: 256 << 20, cpus: 2);

    [Fact]
    public void A_returned_large_array_is_rented_again_by_one_caller()
    {
        byte[] array = _pool.Rent(LargeBytes);
        Assert.InRange(array.Length, LargeBytes, 2 * LargeBytes);
        _pool.Return(array);

        Assert.NotSame(array, _pool.Rent(2 * LargeBytes));
        Assert.Same(array, _pool.Rent(LargeBytes));
        Assert.NotSame(array, _pool.Rent(LargeBytes));
    }

    [Fact]
    public void The_garbage_collector_reclaims_an_idle_large_array()
    {
        WeakReference idle = RentAndReturn();
        GC.Collect();

        Assert.False(idle.IsAlive);
        Assert.InRange(_pool.Rent(LargeBytes).Length, LargeBytes, 2 * LargeBytes);
    }

    [Fact]
    public void Trimming_drops_only_the_arrays_that_stayed_idle_since_the_previous_trim()
    {
        const int Bytes = 128 << 10;
        byte[] idle = _pool.Rent(Bytes);
        byte[] used = _pool.Rent(Bytes);
        _pool.Return(idle);
        _pool.Return(used);
        Assert.Equal(0, _pool.Trim());
        _pool.Return(_pool.Rent(Bytes));

        Assert.Equal(Bytes, _pool.Trim());

        Assert.Same(used, _pool.Rent(Bytes));
        Assert.NotSame(idle, _pool.Rent(Bytes));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Collections_release_an_idle_array_of_a_pool_that_trims_itself(bool trimsItself)
    {
        if (trimsItself)
            _pool.TrimAfterCollections();
        WeakReference idle = RentAndReturn(128 << 10);

        // The first trim finds the array idle, the second drops it, and the next collection reclaims it.
        for (int i = 0; i < 4; i++)
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        Assert.Equal(trimsItself, !idle.IsAlive);
        Assert.Equal(trimsItself ? 128 << 10 : 0, _pool.Trim());
        GC.KeepAlive(_pool);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference RentAndReturn(int bytes = LargeBytes)
    {
        byte[] array = _pool.Rent(bytes);
        _pool.Return(array);
        return new WeakReference(array);
    }
}
