using Grid.Node.FullSync;
using Grid.Node.Telemetry;
using Grid.Silo.Events;
using Grid.Silo.Requests;
using Grid.Silo.Telemetry;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Hosting;

/// <summary>Registers the silo's metrics services.</summary>
internal static class InstrumentServices
{
    public static void AddGridInstruments(this IServiceCollection services)
    {
        services.AddMetrics();
        services.AddSingleton<OperationMeter>();
        services.AddSingleton<ReplicationInstruments>();
        services.AddSingleton<TakeoverInstruments>();
        services.AddSingleton<SyncInstruments>();
        services.AddSingleton<LoopFailures>();
        services.AddSingleton<ILoopFailures>(static sp => sp.GetRequiredService<LoopFailures>());
        services.AddSingleton<LocalReadCounters>();
        services.AddSingleton<MetricsSdkCheck>();
        services.AddSingleton<CopyInstruments>();
        services.AddSingleton<FrontInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, CacheInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static sp => sp.GetRequiredService<CopyInstruments>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static sp => sp.GetRequiredService<FrontInstruments>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SeriesBegin>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ClusterInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, RecordInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, DiskInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, DemotionInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ResourceInstruments>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, TransactionInstruments>();
    }

    /// <summary>
    /// Initializes event-driven series at silo startup, when listeners are attached, so that they exist before the first event.
    /// </summary>
    private sealed class SeriesBegin(ReplicationInstruments replication, TakeoverInstruments takeovers, LoopFailures loops) : ILifecycleParticipant<ISiloLifecycle>
    {
        public void Participate(ISiloLifecycle observer) => observer.Subscribe(
            nameof(SeriesBegin),
            ServiceLifecycleStage.RuntimeInitialize,
            _ =>
            {
                replication.Begin();
                takeovers.Begin();
                loops.Begin();
                return Task.CompletedTask;
            });
    }
}
