using Xunit;

namespace Grid.Core.Tests.Commands.Shards;

/// <summary>Copies and renames of a collection of another shard. The first character of a key is its shard.</summary>
public sealed class RemoteCopyTests : IDisposable
{
    private const int Elements = 20_000;

    private readonly ShardedRig _rig = new(static (_, key) => key[0] - '0');

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("COPY", "RPUSH")]
    [InlineData("COPY", "HSET")]
    [InlineData("RENAME", "SADD")]
    [InlineData("RENAME", "ZADD")]
    public void All_items_are_fetched_once_and_in_one_round(string command, string fill)
    {
        _rig.Shards[1].Run([fill, "1a", .. Enumerable.Range(0, Elements).Select(static i => $"{1_000_000 + (i * 7919 % Elements)}")]);
        string dump = _rig.Shards[1].Run("DUMP", "1a");

        _rig.Run(command, "1a", "2b");

        Assert.Equal(dump, _rig.Shards[2].Run("DUMP", "2b"));
        Assert.Equal(2, _rig.Rounds);
        Assert.InRange(_rig.FetchedBytes, 1, _rig.Parts.Sum(static part => part.Bytes.Length));
    }
}
