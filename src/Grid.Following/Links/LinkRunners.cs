using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Microsoft.Extensions.Logging;

namespace Grid.Following.Links;

/// <summary>Keeps a runner for each link that belongs to this silo. Thread-safe.</summary>
internal sealed class LinkRunners(
    FollowLinks links,
    FollowSources sources,
    IShardCaller shards,
    string localSilo,
    TimeProvider time,
    ILogger logger,
    CancellationToken stopping)
{
    /// <summary>While there are links, the interval at which the silo checks whether one has lost its silo.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (LinkControl Control, Task Running)> _byToken = [];

    /// <summary>Returns the control of a link, or null if the link does not belong to this silo. It starts the runner if necessary.</summary>
    public LinkControl? Find(FollowLink link)
    {
        lock (_lock)
        {
            foreach (string ended in _byToken.Where(static runner => runner.Value.Running.IsCompleted).Select(static runner => runner.Key).ToArray())
                _byToken.Remove(ended);
            if (!links.RunsHere(link) || stopping.IsCancellationRequested)
                return null;
            if (_byToken.TryGetValue(link.Token, out (LinkControl Control, Task Running) known))
                return known.Control;
            LinkRunner runner = new(link, links, sources, shards, time, logger);
            LinkControl control = new(runner, links, time);

            // The runner outlives the call that found it, and must not inherit its trace or request context.
            using (ExecutionContext.IsFlowSuppressed() ? null : (IDisposable)ExecutionContext.SuppressFlow())
                _byToken[link.Token] = (control, Task.Run(() => runner.RunAsync(stopping), CancellationToken.None));
            return control;
        }
    }

    /// <summary>Starts a runner for each link that comes to this silo. It returns when the silo stops and all runners have ended.</summary>
    public async Task RunAsync()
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

    /// <summary>Returns the status of each link that runs on this silo.</summary>
    public List<FollowStatus> GetStatuses()
    {
        List<FollowStatus> statuses = [];
        lock (_lock)
        {
            foreach ((LinkControl control, Task running) in _byToken.Values)
            {
                if (!running.IsCompleted && control.Runner.Link is { } link)
                    statuses.Add(control.Runner.Progress.StatusOf(link, localSilo));
            }
        }

        return statuses;
    }
}
