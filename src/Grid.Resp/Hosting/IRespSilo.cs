using System.Net;
using Grid.Client.Routes;
using Grid.Commands;
using Grid.Node.Settings;
using Grid.Transport;
using Grid.Transport.Sockets;

namespace Grid.Resp.Hosting;

/// <summary>The parts of the silo that the port needs to listen and to reach the shards. Implementations are thread-safe.</summary>
internal interface IRespSilo
{
    /// <summary>The number of shards and the routing of keyspaces.</summary>
    INodeSettings Node { get; }

    /// <summary>The number of replicas that every acknowledged write has reached.</summary>
    int MinInSync { get; }

    /// <summary>The address at which other silos reach this one.</summary>
    IPAddress Address { get; }

    /// <summary>The ports to listen on, each with the name of its setting.</summary>
    IEnumerable<(string Setting, IPEndPoint Endpoint)> Endpoints { get; }

    /// <summary>The port that answers as a node of a Redis Cluster, or 0.</summary>
    int ClusterPort { get; }

    /// <summary>The port that answers as a Sentinel, or 0.</summary>
    int SentinelPort { get; }

    /// <summary>Whether a client that uses TLS must present a certificate.</summary>
    bool RequiresClientCertificate { get; }

    /// <summary>The commands of the primaries.</summary>
    CommandTable Commands { get; }

    Lanes Lanes { get; }

    /// <summary>The loop of each lane.</summary>
    SocketLoops Loops { get; }

    IRespDiscovery Cluster { get; }

    IClusterInfoSource ClusterInfo { get; }

    /// <summary>Completes when the routing that the silo's settings ask for is in effect.</summary>
    Task RoutingApplied { get; }

    /// <summary>Creates a router whose calls to this silo's primaries run on a queue.</summary>
    ShardRouter CreateRouter(IWorkQueue work);

    /// <summary>Writes the databases as one RDB file, in which no transaction is partly applied.</summary>
    /// <exception cref="Client.GridUnavailableException">The shards could not be read.</exception>
    Task ExportAsync(SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation);
}

/// <summary>Keeps <see cref="IRespCluster.Topology"/> current.</summary>
internal interface IRespDiscovery : IRespCluster
{
    /// <summary>Updates the topology, and starts to ask new silos for their addresses. The instance changes only with the silos.</summary>
    Topology Refresh();

    /// <summary>Waits until the other silos have reported their addresses or timed out, and then updates the topology.</summary>
    Task<Topology> DiscoverAsync();
}
