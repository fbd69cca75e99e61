using Grid.Client.Topics;
using Grid.Silo.Topics;
using Grid.Tests.Resp;
using Xunit;

using static Grid.Tests.Topics.RecordingSubscriber;

namespace Grid.Tests.Topics;

/// <summary>Tests that the channels of SPUBLISH and SSUBSCRIBE are separate.</summary>
public sealed class ShardChannelTests : IDisposable
{
    private static readonly byte[] News = Bytes("news");

    private readonly FakeTopicCluster _cluster = new();
    private readonly RecordingSubscriber _ordinary = new(), _sharded = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void The_commands_of_the_port_keep_the_two_kinds_apart()
    {
        using RespRig rig = new();
        (RespRig.Client ordinary, RespRig.Client sharded, RespRig.Client client) = (rig.Connect(), rig.Connect(), rig.Connect());
        ordinary.Call("SUBSCRIBE a", "PSUBSCRIBE a*");
        sharded.Call("SSUBSCRIBE a b");
        Assert.Equal(":2 :1 :0", client.Call("PUBLISH a 1", "spublish a 2", "PUBLISH b 3"));
        Assert.Equal("*3 $7 message $1 a $1 1 *4 $8 pmessage $2 a* $1 a $1 1", ordinary.Read());
        Assert.Equal("*3 $8 smessage $1 a $1 2", sharded.Read());
        Assert.Equal(
            "*0 *1 $1 b *2 $1 b :0 *2 $1 b :1",
            client.Call("PUBSUB CHANNELS b", "PUBSUB shardchannels b", "PUBSUB NUMSUB b", "PUBSUB shardnumsub b"));
    }

    [Fact]
    public async Task Other_silos_keep_them_apart()
    {
        (TopicHub a, TopicHub b) = (_cluster.Join("a"), _cluster.Join("b"));
        await SubscribeAsync(b);
        Assert.Equal((1, 1), (await a.PublishToAsync(News, Bytes("1"), isSharded: true), await a.PublishAsync(News, Bytes("2"))));
        await a.PublishToAsync(News, Bytes("3"), isSharded: false);
        await a.PublishToAsync(News, Bytes("4"), isSharded: true);
        await _ordinary.ExpectAsync("news=2", "news=3");
        await _sharded.ExpectAsync("news=1", "news=4");

        await b.UnsubscribeAsync(new TopicFilter(News), _ordinary);
        Assert.Equal((0, 1), (await a.CountSubscribersAsync(News), await a.CountSubscribersAsync(News, isSharded: true)));
    }

    private async Task SubscribeAsync(TopicHub hub)
    {
        await hub.SubscribeAsync(new TopicFilter(News), _ordinary);
        await hub.SubscribeAsync(new TopicFilter(News, IsSharded: true), _sharded);
    }
}
