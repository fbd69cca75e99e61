using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Grid.Resp.Sessions;
using Grid.Silo.Commands;
using Grid.Silo.Resp.Data;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Resp;

/// <summary>Registers the Redis port and Lua.</summary>
/// <remarks>Every silo has Lua, also without a port, because a script runs on its shard's primary, whichever silo received it.</remarks>
internal static class RespServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<IRespHost, RespHost>();
        services.AddSingleton(CreateScripts);
        services.AddSingleton<ICommandProvider, ScriptProvider>();

        services.AddSingleton<RespData>();
        services.AddSingleton<IRespData>(static provider => provider.GetRequiredService<RespData>());
        services.AddSingleton<ILocalPrimaries>(CreatePrimaries);
        services.AddSingleton(static provider =>
            RespCommands.Create(provider.GetRequiredService<SiloCommands>().Table, provider.GetRequiredService<ScriptCommands>()));
        services.AddSingleton<RespCluster>();
        services.AddSingleton<IRespCluster>(static provider => provider.GetRequiredService<RespCluster>());
        services.AddSingleton<TopologyWatch>();
        services.AddSingleton<RespServer>();
        services.AddSingleton<RespLogin>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, RespPort>();
        services.AddGrainService<RespPeerService>();

        // Orleans logs every start, stop and ring change under the name of a grain service.
        services.Configure<LoggerFilterOptions>(static log =>
            log.Rules.Insert(0, new LoggerFilterRule(null, typeof(RespPeerService).FullName, LogLevel.Warning, null)));
    }

    private static PortPrimaries CreatePrimaries(IServiceProvider provider)
    {
        GridSettings settings = provider.GetRequiredService<GridSettings>();
        SiloClock clock = SiloClock.Of(provider.GetRequiredService<TimeProvider>());
        return new PortPrimaries(
            provider.GetRequiredService<LocalShards>(),
            () => (settings.Current.ShardCount, settings.Current.Routing),
            provider.GetRequiredService<OperationMeter>(),
            () => clock.Now,
            provider.GetRequiredService<RespData>().IsPersisted);
    }

    private static ScriptCommands CreateScripts(IServiceProvider provider)
    {
        IRespHost host = provider.GetRequiredService<IRespHost>();
        return new ScriptCommands(provider.GetRequiredService<ILogger<ScriptCommands>>(), TimeProvider.System, () => host.Settings)
        {
            Topics = new ScriptTopics(host),
            Port = new ScriptPort(provider.GetRequiredService<RespServer>, () => CountKeysAsync(provider)),
        };
    }

    private static async Task<IReadOnlyList<KeyspaceReport>> CountKeysAsync(IServiceProvider provider)
    {
        IGridOperatorGrain cluster = provider.GetRequiredService<IGrainFactory>().GetGrain<IGridOperatorGrain>(0);
        return (await cluster.GetKeyspacesAsync(name: null).ConfigureAwait(false)).Keyspaces;
    }

    /// <summary>Adds the commands that run scripts to those of the primaries.</summary>
    internal sealed class ScriptProvider(ScriptCommands scripts) : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands => scripts.Commands;
    }
}
