using System.Diagnostics.Metrics;
using Grid.Client.Telemetry;

namespace Grid.Silo.Hosting;

/// <summary>Publishes what the whole cluster should have. Every silo reports it, so that one survivor shows what is missing.</summary>
internal sealed class ClusterInstruments(IMeterFactory meters, GridSettings settings, MetricsSdkCheck sdk)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Creates the instruments at silo startup, when metric listeners are attached.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(ClusterInstruments),
        ServiceLifecycleStage.RuntimeInitialize,
        _ =>
        {
            Meter meter = meters.Create(GridTelemetry.MeterName);
            meter.CreateObservableGauge("grid.cluster.shards", CountShards, "{shard}", "Configured shards of the cluster.");
            meter.CreateObservableGauge("grid.cluster.copies", CountCopies, "{copy}", "Configured copies of all shards.");
            meter.CreateObservableGauge("grid.restore.keyspaces", CountClosed, "{keyspace}", "Keyspaces that a restore has closed.");
            meter.CreateObservableGauge("grid.silo.dataless", IsDataless, "{silo}", "1 if the silo never holds data, otherwise 0.");
            return Task.CompletedTask;
        });

    private int CountShards()
    {
        // Only an application that collects these metrics is affected.
        sdk.WarnOnce();
        return settings.Current.ShardCount;
    }

    private int IsDataless() => settings.Current.HoldsData ? 0 : 1;

    private int CountCopies() => settings.Current.ShardCount * (settings.Current.Replicas + 1);

    private int CountClosed() => settings.Current.Routing.Followed?.Values.Count(static keyspace => keyspace.IsRestoring) ?? 0;
}
