using System.Net;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Routes;
using Grid.Commands;
using Grid.Formats.Rdb;
using Grid.Formats.Snapshots;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Silo.Commands;
using Grid.Silo.Cuts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Requests;
using Grid.Transport;
using Grid.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Features;

/// <summary>Provides the silo's addresses, commands, routes and snapshots to the Redis port.</summary>
internal sealed class RespSilo(
    IServiceProvider services,
    GridSettings settings,
    SiloCommands commands,
    Lanes lanes,
    SocketLoops loops,
    SiloTransport transport,
    KeyspaceSharding sharding,
    ILocalSiloDetails local,
    IGrainFactory grains,
    TimeProvider time) : IRespSilo
{
    public INodeSettings Node => settings;

    public int MinInSync => settings.Current.MinInSync;

    public IPAddress Address => local.SiloAddress.Endpoint.Address;

    public IEnumerable<(string Setting, IPEndPoint Endpoint)> Endpoints => settings.Current.RespEndpoints;

    public int ClusterPort => settings.Current.RespClusterPort;

    public int SentinelPort => settings.Current.RespSentinelPort;

    public bool RequiresClientCertificate => settings.Current.RespRequireClientCertificate;

    public CommandTable Commands => commands.Table;

    public Lanes Lanes => lanes;

    public SocketLoops Loops => loops;

    public IRespDiscovery Cluster { get; } = ActivatorUtilities.CreateInstance<RespCluster>(services);

    public IClusterInfoSource ClusterInfo => transport;

    public Task RoutingApplied => sharding.Configured;

    public ShardRouter CreateRouter(IWorkQueue work) => transport.CreateRouter(work, lanes.Count);

    public async Task ExportAsync(
        SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation)
    {
        IGridOperatorGrain grid = grains.GetGrain<IGridOperatorGrain>(0);
        GridOptions options = settings.Current;
        int shards = contents.HasKeys ? options.ShardCount : 0;
        ConsistentCut<ExportRead> cut = new(
            contents.HasKeys ? new OperatorCutSource(grid) : null,
            shards,
            async (shard, token) => new ExportRead(await grid.OpenExportAsync(shard).WaitAsync(token).ConfigureAwait(false)),
            new CutSettings { MaxRuns = 1 },
            time);
        ExportSettings file = new(
            SnapshotCodec.None,
            ListpackDialect.Original,
            options.RespKeyspaces.ToHashSet(StringComparer.Ordinal),
            new DatabaseNumbers(options.RespKeyspaces, options.RespDatabases),
            new Dictionary<string, byte[]>())
        { FieldExpiry = contents.FieldExpiry, Functions = contents.Functions };
        try
        {
            RdbExport export = new(cut, shards, file, time);
            await cut.RunAsync(() => export.RunAsync(write.Invoke, static _ => { }, cancellation), cancellation).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is CutException || CutPoint.IsTransient(failure))
        {
            throw new GridUnavailableException($"The snapshot failed: {failure.Message}", failure);
        }
    }
}
