using Grid.Node.FullSync;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class CpuYielderTests
{
    [Theory]
    [InlineData(0, 250)]
    [InlineData(800, 250)]
    [InlineData(12_000, 3000)]
    public void A_thread_yields_after_short_bursts_but_keeps_a_fifth_of_a_saturated_CPU(int waitUs, int burstUs)
    {
        const int StepUs = 50;
        FakeTimeProvider time = new();
        List<int> yieldedAt = [];
        int workedUs = 0;
        CpuYielder yielder = new(time, () =>
        {
            yieldedAt.Add(workedUs);
            time.Advance(TimeSpan.FromMicroseconds(waitUs));
        });

        while (workedUs < 10_000)
        {
            workedUs += StepUs;
            time.Advance(TimeSpan.FromMicroseconds(StepUs));
            yielder.YieldIfDue();
        }

        Assert.Equal([250, 250 + burstUs, 250 + (2 * burstUs)], yieldedAt.Take(3));
    }
}
