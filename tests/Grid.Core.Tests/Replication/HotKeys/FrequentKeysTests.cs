using System.Text;
using Grid.Replication.HotKeys;
using Xunit;

namespace Grid.Core.Tests.Replication.HotKeys;

public sealed class FrequentKeysTests
{
    private readonly FrequentKeys _counts = new();

    [Fact]
    public void Finds_hot_keys_among_many_rare_ones_and_never_overstates_a_count()
    {
        for (int i = 0; i < 10_000; i++)
            Add(i % 5 == 0 ? "hot" : i % 10 == 1 ? "warm" : $"rare-{i}");

        (string Key, long Count)[] top = Top();

        Assert.Equal([("hot", 2000), ("warm", 1000)], top[..2]);
        Assert.All(top[2..], static rare => Assert.Equal(1, rare.Count));
        Assert.Equal(FrequentKeys.Capacity, top.Length);
        Assert.Equal(10_000, _counts.Total);
    }

    [Fact]
    public void Counts_the_current_and_the_previous_period()
    {
        Add("a");
        Add("a", FrequentKeys.DefaultPeriodMs);

        Assert.Equal([("a", 2)], Top(FrequentKeys.DefaultPeriodMs));
        Assert.Equal([("a", 1)], Top(2 * FrequentKeys.DefaultPeriodMs));
        Add("b", 2 * FrequentKeys.DefaultPeriodMs);
        Assert.Empty(Top(4 * FrequentKeys.DefaultPeriodMs));
    }

    [Fact]
    public void Separates_keyspaces_and_truncates_long_keys()
    {
        byte[] key = new byte[FrequentKeys.MaxKeyBytes + 1];
        _counts.Add("one", key, 0);
        _counts.Add("two", key, 0);

        Assert.Equal([FrequentKeys.MaxKeyBytes, FrequentKeys.MaxKeyBytes], _counts.Top(0).Select(static one => one.Key.Length));
    }

    private void Add(string key, long nowMs = 0) => _counts.Add("bank", Encoding.UTF8.GetBytes(key), nowMs);

    private (string Key, long Count)[] Top(long nowMs = 0) =>
        [.. _counts.Top(nowMs).Select(static one => (Encoding.UTF8.GetString(one.Key), one.Count))];
}
