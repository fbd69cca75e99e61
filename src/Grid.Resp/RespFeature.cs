using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Settings;
using Grid.Node.Time;
using Grid.Resp.Commands;
using Grid.Resp.Data;
using Grid.Resp.Hosting;
using Grid.Resp.Port;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Grid.Resp.Sessions;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Serialization;

namespace Grid.Resp;

/// <summary>The entry to this project: Lua and the Redis port of one silo. Each part is created on its first use. Thread-safe.</summary>
internal sealed class RespFeature : IAsyncDisposable
{
    private readonly IRespHost _host;
    private readonly IRespSilo _silo;
    private readonly IServiceProvider _services;
    private readonly Lazy<RespData> _data;
    private readonly Lazy<RespServer> _server;
    private readonly Lazy<RespPort> _port;

    /// <param name="host">The silo's settings, users and topics.</param>
    /// <param name="silo">The silo's addresses and routes.</param>
    /// <param name="services">Provides the services of the node, the client and Grid.Security.</param>
    public RespFeature(IRespHost host, IRespSilo silo, IServiceProvider services)
    {
        _host = host;
        _silo = silo;
        _services = services;
        _data = new Lazy<RespData>(CreateData);
        _server = new Lazy<RespServer>(CreateServer);
        _port = new Lazy<RespPort>(() => new RespPort(silo, Server, _data.Value, services, CreateLogger("Resp.RespPort")));
        Scripts = new ScriptCommands(CreateLogger("Scripting.ScriptCommands"), TimeProvider.System, () => host.Settings)
        {
            Topics = new ScriptTopics(host),
            Port = new ScriptPort(() => Server, CountKeysAsync),
        };
    }

    /// <summary>The commands that run scripts. A silo without a port needs them too, because a script runs on its shard's primary.</summary>
    public ScriptCommands Scripts { get; }

    /// <summary>The state that all connections share.</summary>
    public RespServer Server => _server.Value;

    /// <summary>The listener.</summary>
    public RespPort Port => _port.Value;

    /// <summary>The number of operations that the port has sent to primaries since its statistics were reset.</summary>
    public long OperationCount => _server.IsValueCreated ? Server.Counters[PortCounter.Operations] : 0;

    /// <summary>The number of connections to the port.</summary>
    public int ConnectionCount => _server.IsValueCreated ? Server.Clients.Count : 0;

    public async ValueTask DisposeAsync()
    {
        if (_port.IsValueCreated)
            Port.Dispose();
        if (_server.IsValueCreated)
            Server.Dispose();
        if (_data.IsValueCreated)
            await _data.Value.DisposeAsync().ConfigureAwait(false);
    }

    private RespData CreateData() => new(
        _silo,
        _host,
        Get<IOptions<GridClientOptions>>().Value,
        Get<IGrainFactory>(),
        Get<Serializer>(),
        Get<TimeProvider>(),
        CreateLogger("Resp.Data.RespData"),
        _services);

    private RespServer CreateServer()
    {
        RespData data = _data.Value;
        TimeProvider time = Get<TimeProvider>();
        SiloClock clock = SiloClock.Of(time);
        INodeSettings node = _silo.Node;
        PortPrimaries primaries = new(
            Get<LocalShards>(), GetLayout, Get<OperationMeter>(), () => clock.Now, data.IsPersisted, data.HasCallsFor)
        {
            Replicas = Get<ReadExecutor>().Replicas,
        };
        RespCommandTable commands = RespCommands.Create(_silo.Commands, Scripts);
        return new RespServer(commands, data, primaries, _host, _silo.Cluster, time, CreateLogger("Resp.Sessions.RespServer"));

        (int, KeyspaceRouting) GetLayout()
        {
            NodeOptions options = node.Current;
            return (options.ShardCount, options.Routing);
        }
    }

    private async Task<IReadOnlyList<KeyspaceReport>> CountKeysAsync()
    {
        IGridOperatorGrain cluster = Get<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        return (await cluster.GetKeyspacesAsync(name: null).ConfigureAwait(false)).Keyspaces;
    }

    /// <summary>Operators filter by these categories, so they don't follow the namespaces.</summary>
    private ILogger CreateLogger(string name) => Get<ILoggerFactory>().CreateLogger($"Grid.Silo.{name}");

    private T Get<T>()
        where T : notnull => _services.GetRequiredService<T>();
}
