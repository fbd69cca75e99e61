using System.Net;
using Grid.Client.Routes;
using Grid.Commands;
using Grid.Node.Settings;
using Grid.Resp.Hosting;
using Grid.Silo.Commands;
using Grid.Silo.Keyspaces;
using Grid.Silo.Requests;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Features;

/// <summary>Provides the silo's addresses, commands and routes to the Redis port.</summary>
internal sealed class RespSilo(
    IServiceProvider services,
    GridSettings settings,
    SiloCommands commands,
    SiloTransport transport,
    KeyspaceSharding sharding,
    ILocalSiloDetails local) : IRespSilo
{
    public INodeSettings Node => settings;

    public int MinInSync => settings.Current.MinInSync;

    public IPAddress Address => local.SiloAddress.Endpoint.Address;

    public IEnumerable<(string Setting, IPEndPoint Endpoint)> Endpoints => settings.Current.RespEndpoints;

    public int ClusterPort => settings.Current.RespClusterPort;

    public int SentinelPort => settings.Current.RespSentinelPort;

    public bool RequiresClientCertificate => settings.Current.RespRequireClientCertificate;

    public CommandTable Commands => commands.Table;

    public IRespDiscovery Cluster { get; } = ActivatorUtilities.CreateInstance<RespCluster>(services);

    public IClusterInfoSource ClusterInfo => transport;

    public Task RoutingApplied => sharding.Configured;

    public ShardRouter CreateRouter(IWorkQueue work) => transport.CreateRouter(work, Environment.ProcessorCount);
}
