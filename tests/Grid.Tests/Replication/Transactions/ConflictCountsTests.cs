using System.Text;
using Grid.Replication.Transactions;
using Xunit;

namespace Grid.Tests.Replication.Transactions;

public sealed class ConflictCountsTests
{
    private readonly ConflictCounts _counts = new();

    [Fact]
    public void Finds_hot_keys_among_many_rare_ones_and_never_overstates_a_count()
    {
        for (int i = 0; i < 10_000; i++)
            Add(i % 5 == 0 ? "hot" : i % 10 == 1 ? "warm" : $"rare-{i}");

        (string Key, long Conflicts)[] top = Top();

        Assert.Equal([("hot", 2000), ("warm", 1000)], top[..2]);
        Assert.All(top[2..], static rare => Assert.Equal(1, rare.Conflicts));
        Assert.Equal(ConflictCounts.Capacity, top.Length);
        Assert.Equal(10_000, _counts.Total);
    }

    [Fact]
    public void Counts_the_current_and_the_previous_period()
    {
        Add("a");
        Add("a", ConflictCounts.PeriodMs);

        Assert.Equal([("a", 2)], Top(ConflictCounts.PeriodMs));
        Assert.Equal([("a", 1)], Top(2 * ConflictCounts.PeriodMs));
        Add("b", 2 * ConflictCounts.PeriodMs);
        Assert.Empty(Top(4 * ConflictCounts.PeriodMs));
    }

    [Fact]
    public void Separates_keyspaces_and_truncates_long_keys()
    {
        byte[] key = new byte[ConflictCounts.MaxKeyBytes + 1];
        _counts.Add("one", key, 0);
        _counts.Add("two", key, 0);

        Assert.Equal([ConflictCounts.MaxKeyBytes, ConflictCounts.MaxKeyBytes], _counts.Top(0).Select(static one => one.Key.Length));
    }

    private void Add(string key, long nowMs = 0) => _counts.Add("bank", Encoding.UTF8.GetBytes(key), nowMs);

    private (string Key, long Conflicts)[] Top(long nowMs = 0) =>
        [.. _counts.Top(nowMs).Select(static one => (Encoding.UTF8.GetString(one.Key), one.Conflicts))];
}
