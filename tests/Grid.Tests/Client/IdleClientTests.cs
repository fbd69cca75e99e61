using Grid.Client;
using Grid.Client.Hosting;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Replication.Sessions;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Runs a real client against a real primary that has forgotten it.</summary>
public sealed class IdleClientTests : IShardTransport
{
    private readonly SimulatedCluster _scheduler = new(1, shards: 1);
    private readonly SessionRig _rig = new(new SessionBudget(heapBytes: 4 << 20) { LifetimeMs = 1000, MaxMarkerBytes = 0 });

    [Fact]
    public void A_client_whose_session_was_evicted_writes_in_the_next_epoch_without_an_error()
    {
        ShardRouter router = new(this);
        OperationDispatcher dispatcher = new(new GridClientOptions(), router, _scheduler, _scheduler.Time, _scheduler, new Random(1));
        IKeyspace keyspace = new GridClient(dispatcher, new SimulatedCluster.FailingSerializer()).GetKeyspace("k");
        Assert.Equal(1, _scheduler.Get(keyspace.IncrementAsync("counter"u8)));

        // These clients are killed, and their clocks are far ahead.
        for (ulong other = 0; other < 2 * SessionBudget.MinMarkers; other++)
            _rig.Increment(ulong.MaxValue - other, operation: 1);
        _rig.Primary.Wait(5000);
        Assert.Null(_rig.Sessions.Find(dispatcher.Cluster.Shards!.ClientIds.Single()));

        _rig.FailOverTo(_rig.Primary.Copy);
        Assert.Equal(2, _scheduler.Get(keyspace.IncrementAsync("counter"u8)));
    }

    async ValueTask<PooledBuffer> IShardTransport.ExecuteAsync(int shard, PooledBuffer request)
    {
        Ticket ticket = new() { Bytes = new() };
        _rig.Primary.Core.Execute(ticket, request, _rig.Primary.Now);
        byte[] bytes = await ticket.Bytes.Task.ConfigureAwait(false);
        PooledBuffer reply = PooledBuffer.Rent(bytes.Length);
        reply.Write(bytes);
        return reply.HandOver();
    }
}
