using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Replication.Demotion;
using Grid.Replication.Pairs;
using Grid.Silo.Contracts;
using Grid.Silo.Services;
using Grid.Streams;
using Grid.Streams.Queues;
using Grid.Transport.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Pairs;

/// <summary>Gives the node its routes to other silos: the direct connection, and otherwise a call to the silo's grain service.</summary>
internal sealed class SiloPeers(IServiceProvider services, IGridSiloServiceClient silos, PairConnections connections)
{
    /// <summary>Injects faults into items, as on the streams. Null except in tests.</summary>
    private readonly IGridStreamFaults? _faults = services.GetKeyedService<IGridStreamFaults>(GridConstants.StreamProvider);

    public IPairPeer Reach(string silo, int lane) =>
        new Peer(silo, lane, silos.At(SiloAddress.FromParsableString(silo)), connections, _faults)
        {
            Delays = services.GetService<PeerDelays>()?.MeterOf(silo),
        };

    private sealed class Peer(string silo, int lane, IGridSiloService service, PairConnections connections, IGridStreamFaults? faults)
        : IPairPeer
    {
        public DelayMeter? Delays { get; init; }

        public TimeSpan? SnapshotQueueDelay => connections.FindForStreams(silo, GridConstants.SnapshotStreams)?.QueueDelay;

        public RequestConnection? FindConnection() => connections.Find(silo, lane);

        public async Task<PairResults> CallAsync(List<(PairLink Link, PooledBuffer Item)> items)
        {
            BatchBundle bundle = new(items.Count);
            foreach ((PairLink link, PooledBuffer item) in items)
                bundle.Add(link.Shard, item);
            PairAnswer answer = await service.ReplicateAsync(bundle).ConfigureAwait(false);
            _ = connections.Want(silo);

            PairResults results = new();
            foreach (AcknowledgeCall acknowledgement in answer.Acknowledgements)
                results.Add(acknowledgement.ToAcknowledgement());
            foreach (int shard in answer.Absent)
                results.AddAbsent(shard);
            return results;
        }

        public bool IsTransient(Exception failure) => failure is OrleansException;

        public List<(PairLink Link, PooledBuffer Item)>? InjectFaults(PairCall call) => faults is null ? null : Inject(call, faults);

        private List<(PairLink Link, PooledBuffer Item)> Inject(PairCall call, IGridStreamFaults injector)
        {
            List<(PairLink Link, PooledBuffer Item)> items = [];
            foreach (IGrouping<PairLink, PooledBuffer> ofLink in call.Items.GroupBy(static one => one.Link, static one => one.Item.Retain()))
            {
                StreamId stream = StreamId.Create(GridConstants.CommandStreams, SiloBoundKey.ForReplica(ofLink.Key.Shard, silo));
                foreach (PooledBuffer item in FaultInjection.Apply(injector, stream, [.. ofLink]))
                    items.Add((ofLink.Key, item));
            }

            return items;
        }
    }
}
