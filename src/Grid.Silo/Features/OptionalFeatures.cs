using System.Runtime.CompilerServices;
using Grid.Client.Commands;
using Grid.Commands;
using Grid.Commands.Following;
using Grid.Following;
using Grid.Following.Links;
using Grid.Regions;
using Grid.Resp;
using Grid.Silo.Contracts;
using Grid.Silo.Resources;
using Grid.Silo.Resp;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Features;

/// <summary>Composes the Redis port, links and regions with the silo, each on its first use.</summary>
/// <remarks>
/// A silo doesn't load the assembly of a feature that it doesn't use. The runtime loads one as soon as it compiles a method that mentions
/// one of its types, so the features are registered as plain objects, and such methods are kept apart from those that every silo runs.
/// The grains are in this assembly, because Orleans must know them when the silo starts.
/// </remarks>
internal static class OptionalFeatures
{
    private enum Feature
    {
        Resp,
        Links,
        Regions,
    }

    public static void AddTo(IServiceCollection services)
    {
        services.AddKeyedSingleton<object>(Feature.Resp, CreateResp);
        services.AddKeyedSingleton<object>(Feature.Links, CreateLinks);
        services.AddKeyedSingleton<object>(Feature.Regions, CreateRegions);

        services.AddSingleton<ICommandProvider, FeatureCommands>();
        services.TryAddSingleton<ITrafficMeter, TrafficMeter>();
        services.AddSingleton<FeatureResources>();
        services.AddSingleton<IFeatureResources>(static silo => silo.GetRequiredService<FeatureResources>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, RespLifetime>();
        services.AddGrainService<RespPeerService>();
        services.AddLoop<FollowRunners>();
        services.AddLoop<LinkKeysLoop>();
        services.AddLoop<RestoreNotifier>();

        // Orleans logs every start, stop and ring change under the name of a grain service.
        services.Configure<LoggerFilterOptions>(static log =>
            log.Rules.Insert(0, new LoggerFilterRule(null, typeof(RespPeerService).FullName, LogLevel.Warning, null)));
    }

    /// <summary>Returns the Redis port and Lua.</summary>
    public static RespFeature Resp(IServiceProvider silo) => (RespFeature)silo.GetRequiredKeyedService<object>(Feature.Resp);

    /// <summary>Returns the links by which the cluster follows other systems.</summary>
    public static LinkFeature Links(IServiceProvider silo) => (LinkFeature)silo.GetRequiredKeyedService<object>(Feature.Links);

    /// <summary>Returns both sides of the links between clusters.</summary>
    public static RegionFeature Regions(IServiceProvider silo) => (RegionFeature)silo.GetRequiredKeyedService<object>(Feature.Regions);

    private static object CreateResp(IServiceProvider silo, object? key) =>
        new RespFeature(Create<RespHost>(silo), Create<RespSilo>(silo), silo);

    private static object CreateLinks(IServiceProvider silo, object? key) => new LinkFeature(
        Create<LinkHost>(silo),
        silo.GetRequiredService<IShardCaller>(),
        OtherSources(silo),
        silo,
        silo.GetRequiredService<FollowRunners>().Ending);

    private static object CreateRegions(IServiceProvider silo, object? key) =>
        new RegionFeature(Create<RegionHost>(silo), silo.GetRequiredService<GridSettings>(), Links(silo).Links, silo);

    private static T Create<T>(IServiceProvider silo) => ActivatorUtilities.CreateInstance<T>(silo);

    /// <summary>Enumerates the kinds of sources besides Redis. A link to Redis ends the enumeration before it loads the regions.</summary>
    private static IEnumerable<IFollowSource> OtherSources(IServiceProvider silo)
    {
        foreach (IFollowSource source in silo.GetServices<IFollowSource>())
            yield return source;
        yield return RegionSourceOf(silo);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static IFollowSource RegionSourceOf(IServiceProvider silo) => Regions(silo).Source;

    /// <summary>The commands that every primary needs, because a script or a link on any silo can send them.</summary>
    private sealed class FeatureCommands(IServiceProvider silo) : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands => [.. Resp(silo).Scripts.Commands, .. FollowCommands.All, .. ChangeCommand.All];
    }

    /// <summary>Keeps the Redis port open while the silo is active, if <see cref="GridOptions.RespPort"/> is set.</summary>
    private sealed class RespLifetime(IServiceProvider silo, GridSettings settings, FeatureResources resources)
        : ILifecycleParticipant<ISiloLifecycle>
    {
        public void Participate(ISiloLifecycle observer)
        {
            if (settings.Current.RespPort != 0)
                observer.Subscribe(nameof(GridOptions.RespPort), ServiceLifecycleStage.Active, StartAsync, StopAsync);
        }

        private Task StartAsync(CancellationToken cancellation)
        {
            Resp(silo).Port.Start();
            resources.SetRespListening(true);
            return Task.CompletedTask;
        }

        private Task StopAsync(CancellationToken cancellation)
        {
            resources.SetRespListening(false);
            return Resp(silo).Port.StopAsync(cancellation);
        }
    }
}
