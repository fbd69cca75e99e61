using Grid.Client.Local;
using Grid.Client.Routing;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Silo.Requests;
using Grid.Silo.Telemetry;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Shards;

/// <summary>Registers the services through which requests reach this silo's primaries.</summary>
internal static class PrimaryServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<LocalShards>();
        services.AddSingleton(CreateReads);
        services.AddSingleton<ShardMessenger>();
        services.AddSingleton<ILocalShards, InProcessShards>();
    }

    private static ReadExecutor CreateReads(IServiceProvider services)
    {
        GridSettings settings = services.GetRequiredService<GridSettings>();
        SiloClock clock = SiloClock.Of(services.GetRequiredService<TimeProvider>());
        return new ReadExecutor(
            services.GetRequiredService<LocalShards>(),
            () => (settings.Current.ShardCount, settings.Current.Routing),
            static (routing, keyspace, key, shardCount) => routing.ShardOf(keyspace, key, shardCount),
            services.GetRequiredService<OperationMeter>(),
            () => clock.Now);
    }
}
