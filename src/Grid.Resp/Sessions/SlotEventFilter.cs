using Grid.Client.Topics;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;

namespace Grid.Resp.Sessions;

/// <summary>Passes on only the keyspace notifications of this node's slots, because a cluster client subscribes on every node.</summary>
internal sealed class SlotEventFilter(ITopicSubscriber subscriber, IRespCluster cluster) : ITopicSubscriber
{
    public void OnMessage(TopicFilter filter, byte[] channel, byte[] payload)
    {
        ReadOnlySpan<byte> name = channel;
        ReadOnlySpan<byte> key = name.StartsWith("__keyspace@"u8) ? name[(name.IndexOf((byte)':') + 1)..] : payload;
        Topology topology = cluster.Topology;
        if (topology.OwnerOf(ClusterSlots.Of(key)) == topology.Local)
            subscriber.OnMessage(filter, channel, payload);
    }

    public void OnGap() => subscriber.OnGap();

    public void OnClosed(Exception reason) => subscriber.OnClosed(reason);
}
