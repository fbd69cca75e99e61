using Xunit;

namespace Grid.Core.Tests.Commands.Shards;

/// <summary>Unions of large collections on other shards. The first character of a key is its shard.</summary>
public sealed class RemoteUnionTests : IDisposable
{
    private const int Members = 20_000;

    private readonly ShardedRig _rig = new(static (_, key) => key[0] - '0');
    private readonly CommandRig _single = new();

    public void Dispose()
    {
        _rig.Dispose();
        _single.Dispose();
    }

    [Theory]
    [InlineData("SUNION 0set 1set")]
    [InlineData("SUNION 1set 2set 1set 2missing")]
    [InlineData("ZUNION 2 1sorted 2sorted WITHSCORES")]
    [InlineData("ZUNION 3 0sorted 1set 2sorted WEIGHTS 1 2 3 WITHSCORES")]
    public void A_union_fetches_all_members_in_one_round_after_it_has_learned_their_count(string command)
    {
        Fill();
        string[] arguments = command.Split(' ');
        Assert.Equal(_single.Run(arguments), _rig.Run(arguments));
        Assert.Equal(2, _rig.Rounds);
    }

    [Fact]
    public void A_union_does_not_fetch_the_score_order_of_a_sorted_set()
    {
        Fill();
        _rig.Run("ZUNION", "1", "1sorted");
        long union = _rig.FetchedBytes;
        _rig.Run("COPY", "1sorted", "0copy");
        Assert.InRange(union, 1, _rig.FetchedBytes * 2 / 3);
    }

    /// <summary>Half of the members of each shard are also on the next one.</summary>
    private void Fill()
    {
        for (int shard = 0; shard < _rig.Shards.Length; shard++)
        {
            IEnumerable<int> numbers = Enumerable.Range(shard * Members / 2, Members);
            string[] addSet = ["SADD", $"{shard}set", .. numbers.Select(MemberOf)];
            string[] addSorted = ["ZADD", $"{shard}sorted", .. numbers.SelectMany(static i => (string[])[$"{i % 97}", MemberOf(i)])];
            foreach (CommandRig rig in (CommandRig[])[_rig.Shards[shard], _single])
            {
                rig.Run(addSet);
                rig.Run(addSorted);
            }
        }
    }

    private static string MemberOf(int number) => $"member{number:D6}";
}
