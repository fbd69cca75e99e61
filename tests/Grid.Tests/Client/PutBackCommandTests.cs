using Grid.Client.Operations;
using Grid.Core.Tests.Commands;
using Xunit;

namespace Grid.Tests.Client;

public sealed class PutBackCommandTests
{
    [Theory]
    [InlineData("LPOP list")]
    [InlineData("rpop list 2")]
    [InlineData("LPOP list 9")]
    [InlineData("BLPOP none list 0")]
    [InlineData("BRPOP list 0")]
    [InlineData("LMPOP 2 none list left COUNT 2")]
    [InlineData("BLMPOP 0 1 list RIGHT COUNT 2")]
    [InlineData("ZPOPMIN zset")]
    [InlineData("ZPOPMAX zset 3")]
    [InlineData("BZPOPMIN none zset 0")]
    [InlineData("BZPOPMAX zset 0")]
    [InlineData("ZMPOP 1 zset MIN COUNT 2")]
    [InlineData("BZMPOP 0 2 none zset MAX")]
    [InlineData("SPOP set")]
    [InlineData("SPOP set 2")]
    public void Putting_back_restores_the_collection_in_both_protocols(string pop)
    {
        foreach (bool isResp3 in new[] { false, true })
        {
            using CommandRig shard = Fill(isResp3);
            byte[] before = Contents(shard);
            byte[] command = CommandRig.Encode(pop.Split(' '));
            PutBackCommand inverse = PutBackCommand.For(command, shard.Run(command))!;
            Assert.NotEqual(before, Contents(shard));
            shard.Run(inverse.Encoded);
            Assert.Equal(before, Contents(shard));
        }
    }

    [Theory]
    [InlineData("LPOP none")]
    [InlineData("ZPOPMIN none")]
    [InlineData("LPOP zset")]
    [InlineData("RPOPLPUSH list other")]
    public void Nothing_goes_back_after_an_empty_pop_an_error_or_a_move(string text)
    {
        using CommandRig shard = Fill(isResp3: false);
        byte[] command = CommandRig.Encode(text.Split(' '));
        Assert.Null(PutBackCommand.For(command, shard.Run(command)));
    }

    private static byte[] Run(CommandRig shard, string text) => shard.Run(CommandRig.Encode(text.Split(' ')));

    private static CommandRig Fill(bool isResp3)
    {
        CommandRig shard = new() { IsResp3 = isResp3 };
        Run(shard, "RPUSH list a b c");
        Run(shard, "ZADD zset -inf a 0.1 b 1e300 c");
        Run(shard, "SADD set a b c");
        return shard;
    }

    private static byte[] Contents(CommandRig shard) =>
        [.. Run(shard, "LRANGE list 0 -1"), .. Run(shard, "ZRANGE zset 0 -1 WITHSCORES"), .. Run(shard, "SMISMEMBER set a b c")];
}
