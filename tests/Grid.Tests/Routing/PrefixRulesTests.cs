using System.Text;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Operations;
using Grid.Client.Routes;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Grid.Regions;
using Grid.Silo.Contracts;
using Grid.Silo.Keyspaces;
using Xunit;

namespace Grid.Tests.Routing;

/// <summary>Tests the syntax of prefix rules, and the shards that they select. Those shards are part of the data format.</summary>
public sealed class PrefixRulesTests
{
    private const int Shards = 1021;

    private static readonly KeyspaceRouting Routing = new RoutingState()
        .Freeze(["ks"], "")
        .WithRules(["ks"], "app/é/{}/ bull:{}:")
        .Thaw([], DateTimeOffset.UnixEpoch)
        .ToRouting(Shards);

    [Theory]
    [InlineData("bull:mail:1", "mail")]
    [InlineData("bull:mail:1:lock", "mail")]
    [InlineData("bull:mail:", "mail")]
    [InlineData("bull:mail", "mail")]
    [InlineData("bull:{mail}:1", "mail")]
    [InlineData("bull:mail:{job}", "job")]
    [InlineData("bull:{}:1", "{}")]
    [InlineData("app/é/a:b/c", "a:b")]
    [InlineData("bull::1", "bull::1")]
    [InlineData("bull:", "bull:")]
    [InlineData("bulls:mail:1", "bulls:mail:1")]
    [InlineData("my:bull:mail:1", "my:bull:mail:1")]
    public void A_key_is_placed_by_its_tag_or_else_by_its_segment(string key, string hashed)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);
        KeyspaceRouting atClient = new ClusterInfo(Shards, 1, 1, "").With(Routing).ToRouting();
        int expected = ShardHash.Shard(Encoding.UTF8.GetBytes(hashed), Shards);
        Assert.Equal(expected, Routing.ShardOf("ks", bytes, Shards));
        Assert.Equal(expected, Routing.PlacementOf("ks").ShardOf(bytes, Shards));
        Assert.Equal((expected, Routing.Version), (atClient.ShardOf("ks", bytes, Shards), atClient.Version));
        Assert.Equal(ShardHash.Shard(bytes, Shards), Routing.ShardOf("other", bytes, Shards));
    }

    [Theory]
    [InlineData("bull:", "is not a prefix rule")]
    [InlineData("{}:", "is not a prefix rule")]
    [InlineData("bull:{}", "is not a prefix rule")]
    [InlineData("bull:{}::", "is not a prefix rule")]
    [InlineData("a{:{}:", "is not a prefix rule")]
    [InlineData("a:{}é", "is not a prefix rule")]
    [InlineData("a:{}: a:b:{}:", "can match the same key")]
    [InlineData("a:{}: a:{}/", "can match the same key")]
    [InlineData("a{}: b{}: c{}: d{}: e{}: f{}: g{}: h{}: i{}:", "at most 8")]
    public void Invalid_rules_are_rejected(string rules, string problem) =>
        Assert.Contains(problem, KeyspaceRules.Change(new(), "ks", new KeyspaceSettings { PrefixRules = rules.Split(' ') }).Problem);

    [Fact]
    public void Settings_with_the_same_rules_are_equal() =>
        Assert.Equal(new KeyspaceSettings { PrefixRules = ["a:{}:", "b:{}:"] }, new KeyspaceSettings { PrefixRules = ["b:{}:", "a:{}:"] });

    [Fact]
    public void Direct_reads_of_a_client_that_ignores_rules_are_served_only_in_other_keyspaces()
    {
        Assert.True(Routing.AgreesWith(Routing.Version, "ks"));
        Assert.False(Routing.AgreesWith(Routing.BaseVersion, "ks"));
        Assert.False(Routing.AgreesWith(KeyspaceRouting.InitialVersion, "ks"));
        Assert.True(Routing.AgreesWith(Routing.BaseVersion, "other"));
        Assert.True(Routing.AgreesWith(KeyspaceRouting.InitialVersion, "other"));
    }

    [Fact]
    public void A_key_and_a_tag_with_the_same_bytes_need_not_share_a_shard()
    {
        CallKey[] keys = [new("ks", [.. "bull:a:1"u8], IsWritten: true), new("ks", [.. "{bull:a:1}"u8], IsWritten: true)];
        Assert.True(CallKey.CrossShards(CallKey.ForOperation("ks", keys[0].Key, keys), Routing, Shards));
    }

    [Fact]
    public void A_follower_with_other_rules_is_told_the_command_that_aligns_them()
    {
        RoutedKeyspace follower = new("ks", IsSingleShard: false) { PrefixRules = PrefixRules.BullMq };
        Assert.Null(SourceRules.FindRuleProblem(follower, PrefixRules.BullMq));
        Assert.EndsWith("grid keyspace route ks --remove 'bull:{}:'", SourceRules.FindRuleProblem(follower, null), StringComparison.Ordinal);
    }
}
