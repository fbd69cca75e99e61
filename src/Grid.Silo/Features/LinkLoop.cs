using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Silo.Keyspaces;
using Grid.Silo.Time;
using Grid.Transport.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Features;

/// <summary>A loop of the links, which starts when the cluster has its first link.</summary>
internal abstract class LinkLoop(ClusterKeyspaces keyspaces, ILogger logger) : SiloLoop
{
    private volatile bool _hasStarted;

    protected bool HasStarted => _hasStarted;

    protected ClusterKeyspaces Keyspaces => keyspaces;

    protected sealed override ILogger Logger => logger;

    protected sealed override async Task RunAsync(CancellationToken stopping)
    {
        for (Task loaded = keyspaces.NextLoad; keyspaces.State.Links is not { Count: > 0 }; loaded = keyspaces.NextLoad)
            await loaded.WaitAsync(stopping).ConfigureAwait(false);
        _hasStarted = true;
        await RunLinksAsync(stopping).ConfigureAwait(false);
    }

    protected abstract Task RunLinksAsync(CancellationToken stopping);
}

/// <summary>Runs the links that belong to this silo, and publishes their metrics.</summary>
internal sealed class FollowRunners(IServiceProvider silo, ClusterKeyspaces keyspaces, IMeterFactory meters, ILogger<FollowRunners> logger)
    : LinkLoop(keyspaces, logger)
{
    /// <summary>Canceled when the silo stops.</summary>
    public CancellationToken Ending => Stopping;

    protected override Task PrepareAsync(CancellationToken cancellation)
    {
        Meter meter = meters.Create(GridTelemetry.MeterName);
        meter.CreateObservableGauge(
            "grid.follow.lag", () => Measure(static link => link.LagSeconds), "s", "Time by which a link is behind its source.");
        meter.CreateObservableGauge(
            "grid.follow.backlog", () => Measure(static link => link.LagBytes), "By", "Changes of a link's source that are not applied.");
        meter.CreateObservableGauge(
            "grid.follow.connected",
            () => Measure(static link => link.State is FollowState.Streaming or FollowState.Syncing ? 1 : 0),
            "{link}",
            "1 while a link receives data from its source, and otherwise 0.");
        return Task.CompletedTask;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    protected override Task RunLinksAsync(CancellationToken stopping) => OptionalFeatures.Links(silo).Runners.RunAsync();

    private List<Measurement<double>> Measure(Func<FollowStatus, double?> valueOf)
    {
        List<Measurement<double>> measurements = [];
        foreach (FollowStatus link in HasStarted ? GetStatuses() : [])
        {
            if (valueOf(link) is { } value)
                measurements.Add(new Measurement<double>(value, GridAttributes.Tag(GridAttributes.FollowLink, link.Name)));
        }

        return measurements;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private List<FollowStatus> GetStatuses() => OptionalFeatures.Links(silo).Runners.GetStatuses();
}

/// <summary>Keeps the credentials of links encrypted, and their keys on this silo.</summary>
internal sealed class LinkKeysLoop(IServiceProvider silo, ClusterKeyspaces keyspaces, ILogger<LinkKeysLoop> logger)
    : LinkLoop(keyspaces, logger)
{
    [MethodImpl(MethodImplOptions.NoInlining)]
    protected override Task RunLinksAsync(CancellationToken stopping) => OptionalFeatures.Links(silo).Encryption.RunAsync(stopping);
}
