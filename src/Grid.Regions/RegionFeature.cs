using Grid.Client;
using Grid.Client.Security;
using Grid.Following.Links;
using Grid.Node.Copies;
using Grid.Node.FullSync;
using Grid.Node.Settings;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Regions;

/// <summary>The entry to this project: both sides of the links between clusters, on one silo. Thread-safe.</summary>
internal sealed class RegionFeature
{
    /// <summary>Operators filter by this name.</summary>
    private const string LogCategory = "Grid.Silo.Regions.RegionSource";

    private readonly IRegionHost _host;
    private readonly INodeSettings _settings;
    private readonly IGrainFactory _grains;
    private readonly CopyHost _copies;
    private readonly SyncServices _syncs;
    private readonly TimeProvider _time;
    private readonly SourceRules _rules;
    private readonly SourceSwitch _switches;

    /// <param name="host">The cluster.</param>
    /// <param name="settings">The node's settings.</param>
    /// <param name="links">The cluster's links.</param>
    /// <param name="services">Provides the services of the node and the client.</param>
    public RegionFeature(IRegionHost host, INodeSettings settings, FollowLinks links, IServiceProvider services)
    {
        _host = host;
        _settings = settings;
        _grains = services.GetRequiredService<IGrainFactory>();
        _copies = services.GetRequiredService<CopyHost>();
        _syncs = services.GetRequiredService<SyncServices>();
        _time = services.GetRequiredService<TimeProvider>();
        RegionConnector connector = new(
            _grains,
            settings,
            services.GetRequiredService<IOptions<GridSecurityOptions>>(),
            _time,
            services.GetRequiredService<ILogger<ClusterSecurity>>());
        _rules = new SourceRules(settings, links);
        _switches = new SourceSwitch(links, connector);
        Source = new RegionSource(connector, _time, services.GetRequiredService<ILoggerFactory>().CreateLogger(LogCategory));
        Logs = new PrimaryLogs(_copies, _rules, _time);
    }

    /// <summary>Another cluster as the source of a link.</summary>
    public IFollowSource Source { get; }

    /// <summary>The logs of this silo's primaries.</summary>
    public PrimaryLogs Logs { get; }

    /// <summary>Creates this cluster's side of one run of a follower. The caller disposes it.</summary>
    public RegionEndpoint CreateEndpoint() => new(_host, _settings, _rules, _switches, _grains, _time);

    /// <summary>Creates a reader of a primary on this silo. The caller disposes it.</summary>
    public RangeReader CreateReader(int shard) => new(_copies, shard, _settings, _syncs, _time);
}
