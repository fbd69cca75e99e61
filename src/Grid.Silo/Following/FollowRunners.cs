using System.Diagnostics.Metrics;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Grid.Transport.Telemetry;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Following;

/// <summary>Keeps a runner for each link that belongs to this silo, and publishes their metrics. Thread-safe.</summary>
internal sealed class FollowRunners(
    FollowLinks links,
    FollowSources sources,
    IShardCaller shards,
    SiloMembership membership,
    IMeterFactory meters,
    TimeProvider time,
    ILogger<FollowRunners> logger) : SiloLoop
{
    /// <summary>While there are links, the interval at which the silo checks whether one has lost its silo.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (LinkControl Control, Task Running)> _byToken = [];

    protected override ILogger Logger => logger;

    /// <summary>Returns the control of a link, or null if the link does not belong to this silo. It starts the runner if necessary.</summary>
    public LinkControl? Find(FollowLink link)
    {
        lock (_lock)
        {
            foreach (string ended in _byToken.Where(static runner => runner.Value.Running.IsCompleted).Select(static runner => runner.Key).ToArray())
                _byToken.Remove(ended);
            if (!links.RunsHere(link) || Stopping.IsCancellationRequested)
                return null;
            if (_byToken.TryGetValue(link.Token, out (LinkControl Control, Task Running) known))
                return known.Control;
            (LinkRunner runner, CancellationToken stopping) = (new(link, links, sources, shards, time, logger), Stopping);
            LinkControl control = new(runner, links, time);

            // The runner outlives the call that found it, and must not inherit its trace or request context.
            using (ExecutionContext.IsFlowSuppressed() ? null : (IDisposable)ExecutionContext.SuppressFlow())
                _byToken[link.Token] = (control, Task.Run(() => runner.RunAsync(stopping), CancellationToken.None));
            return control;
        }
    }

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

    protected override async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            Task changed = links.NextChange;
            foreach (FollowLink link in links.All)
                Find(link);
            await changed.WaitAsync(links.All.Count > 0 ? CheckInterval : Timeout.InfiniteTimeSpan, time, stopping)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Task[] running;
        lock (_lock)
            running = [.. _byToken.Values.Select(static runner => runner.Running)];
        await Task.WhenAll(running).ConfigureAwait(false);
    }

    private List<Measurement<double>> Measure(Func<FollowStatus, double?> valueOf)
    {
        List<Measurement<double>> measurements = [];
        lock (_lock)
        {
            foreach ((LinkControl control, Task running) in _byToken.Values)
            {
                if (!running.IsCompleted && control.Runner.Link is { } link && valueOf(control.Runner.Progress.StatusOf(link, membership.Local)) is { } value)
                    measurements.Add(new Measurement<double>(value, GridAttributes.Tag(GridAttributes.FollowLink, link.Name)));
            }
        }

        return measurements;
    }
}
