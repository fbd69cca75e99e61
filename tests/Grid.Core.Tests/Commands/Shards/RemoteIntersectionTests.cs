using Xunit;

namespace Grid.Core.Tests.Commands.Shards;

/// <summary>Counts of intersections with a limit, of sets on other shards. The first character of a key is its shard.</summary>
public sealed class RemoteIntersectionTests : IDisposable
{
    private const int Members = 20_000;

    private readonly ShardedRig _rig = new(static (_, key) => key[0] - '0');

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("0a", "1b")]
    [InlineData("1a", "0b")]
    [InlineData("1a", "2b")]
    public void A_count_that_reaches_its_limit_fetches_few_members(string first, string second)
    {
        Fill(first, from: 0);
        Fill(second, from: 0);
        Assert.Equal(":10\r\n", _rig.Run("SINTERCARD", "2", first, second, "LIMIT", "10"));
        Assert.InRange(_rig.RequestBytes + _rig.FetchedBytes, 1, 50_000);
    }

    [Theory]
    [InlineData("0a", "1b", 10, 10)]
    [InlineData("0a", "1b", 100, 50)]
    [InlineData("1a", "0b", 10, 10)]
    [InlineData("1a", "2b", 10, 10)]
    [InlineData("1a", "2b", 100, 50)]
    public void Late_matches_take_few_rounds(string first, string second, int limit, int expected)
    {
        Fill(first, from: 0);
        Fill(second, from: Members - 50);
        Assert.Equal($":{expected}\r\n", _rig.Run("SINTERCARD", "2", first, second, "LIMIT", $"{limit}"));
        Assert.InRange(_rig.Rounds, 1, 12);
    }

    private void Fill(string key, int from) =>
        _rig.OwnerOf(key).Run(["SADD", key, .. Enumerable.Range(from, Members).Select(static i => $"member{i:D6}")]);
}
