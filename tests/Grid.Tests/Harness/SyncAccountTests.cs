using Grid.Harness.Bench.Sync;
using Xunit;

namespace Grid.Tests.Harness;

public sealed class SyncAccountTests
{
    [Fact]
    public void The_account_recovers_the_terms_of_a_linear_cost()
    {
        SyncAccount account = SyncAccount.Solve(
            Sample(shards: 1, entries: 0, bytes: 0).Cost,
            Sample(SyncAccount.Shards, entries: 0, bytes: 0).Cost,
            Sample(SyncAccount.Shards, entries: 4e6, bytes: 4.6e8),
            Sample(SyncAccount.Shards, entries: 5e5, bytes: 5.2e8));

        Assert.Equal(0.3, account.Fixed.Seconds, 1e-9);
        Assert.Equal(0.002, account.PerShard.Seconds, 1e-9);
        Assert.Equal(2 * 0.15, account.PerEntry.PrimaryCpuSeconds * 1e6, 1e-9);
        Assert.Equal(3 * 1.2, account.PerByte.ReplicaCpuSeconds * 1e9, 1e-9);

        static SyncSample Sample(int shards, double entries, double bytes) =>
            new(entries, bytes, new SyncCost(1, 2, 3, 4) * (0.3 + (0.002 * shards) + (0.15e-6 * entries) + (1.2e-9 * bytes)));
    }
}
