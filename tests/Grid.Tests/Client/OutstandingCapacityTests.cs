using Grid.Client.Pipelines;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the capacity that the lanes of a Redis port count in stripes.</summary>
public sealed class OutstandingCapacityTests
{
    private const int Stripes = 7;

    [Theory]
    [InlineData(1, 0, 1000, 1000)]
    [InlineData(Stripes, 0, 1000, 1000 + (Stripes * 256))]
    [InlineData(Stripes, 1 << 19, 20, 20 + (Stripes * 2))]
    public void Stripes_exceed_the_limits_only_by_their_allowance(int stripes, int bytes, int minAdmitted, int maxAdmitted)
    {
        OutstandingCapacity capacity = new(maxOperations: 1000, maxBytes: 10 << 20, stripes);

        int admitted = 0;
        Thread[] threads = [.. Enumerable.Range(0, 4 * Stripes).Select(_ => new Thread(Reserve))];
        foreach (Thread thread in threads)
        {
            thread.Start();
            thread.Join();
        }

        Assert.InRange(admitted, minAdmitted, maxAdmitted);
        Assert.Equal((admitted, (long)admitted * bytes), capacity.Used);

        void Reserve() => admitted += Enumerable.Range(0, 300).Count(_ => capacity.TryAdd(1, bytes));
    }

    /// <summary>A routing switch that missed an operation would let later ones overtake it.</summary>
    [Fact]
    public async Task An_operation_stays_visible_while_other_threads_reserve_and_release()
    {
        OutstandingCapacity capacity = new(int.MaxValue, long.MaxValue, Stripes);
        capacity.Add(1, 10);

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(ChurnAsync, TestContext.Current.CancellationToken)));

        capacity.Remove(1, 10);
        Assert.True(capacity.IsUnused);

        async Task ChurnAsync()
        {
            for (int i = 0; i < 5000; i++)
            {
                Assert.True(capacity.TryAdd(1, 10));
                await Task.Yield();
                capacity.Remove(1, 10);
                Assert.True(capacity.Used.Operations >= 1);
            }
        }
    }

    [Fact]
    public void The_totals_can_wrap_around()
    {
        OutstandingCapacity capacity = new(int.MaxValue, long.MaxValue, Stripes);
        for (int i = 0; i < 100; i++)
        {
            capacity.Add(1 << 20, 1L << 38);
            Assert.Equal((1 << 20, 1L << 38), capacity.Used);
            capacity.Remove(1 << 20, 1L << 38);
        }
    }
}
