using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Harness;
using Grid.Harness.Chaos;
using Grid.Kubernetes.Tests.Agent;
using Grid.Kubernetes.Tests.Scenarios;

namespace Grid.Kubernetes.Tests.Measurement;

/// <summary>Polls the cluster's status during an operation, and measures how long shards lack a copy.</summary>
internal sealed class CopyMonitor : IAsyncDisposable
{
    private const int Zones = 3;

    private readonly Installation _installation;
    private readonly BackgroundTasks _tasks;
    private readonly Stopwatch _degraded = new();

    /// <summary>The container behind each silo address. The status lists a killed silo until the others have detected the failure.</summary>
    private readonly ConcurrentDictionary<string, Container?> _containers = [];
    private volatile ClusterStatus? _status;

    public CopyMonitor(Installation installation, HarnessClient client)
    {
        ClusterObserver observer = new(client);
        (_installation, _tasks) = (installation, new BackgroundTasks(installation.Cluster.Log.AddProblem));
        _tasks.Repeat(TimeSpan.FromMilliseconds(500), _ => PollAsync(observer));
        _tasks.Repeat(TimeSpan.FromMilliseconds(100), _ => SampleAsync());
    }

    /// <summary>The latest status, or null before the first.</summary>
    public ClusterStatus? Status => _status;

    /// <summary>The longest time for which some shard had fewer in-sync copies than it should.</summary>
    public TimeSpan LongestDegraded { get; private set; }

    /// <summary>The smallest number of ready silo pods.</summary>
    public int MinReadySilos { get; private set; } = int.MaxValue;

    /// <summary>Returns why the cluster is not healthy and at rest with this many silos, or null if it is.</summary>
    public string? FindObstacle(int silos)
    {
        if (_status is not { } status)
            return "No silo has returned the status.";
        if ((_installation.FindPendingRollout(silos) ?? ClusterObserver.FindMissing(status, silos, IsGone)) is { } problem)
            return problem;
        if (status.Rebalance is not { State: "Settled" })
            return $"Rebalancing is {status.Rebalance?.State}.";
        if (status.Records is { } metadata && metadata.Keepers.Count(static voter => voter.State == "Votes") != Zones)
            return $"The voters are: {string.Join(", ", metadata.Keepers)}.";
        Dictionary<string, string> zones = status.Silos.ToDictionary(static silo => silo.Address, static silo => silo.Zone);
        return status.Shards.FirstOrDefault(shard => shard.InSync.Select(silo => zones[silo]).Distinct().Count() != Zones) is { } crowded
            ? $"Shard {crowded.Shard} does not have a copy in each zone."
            : null;
    }

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private async Task PollAsync(ClusterObserver observer)
    {
        try
        {
            _status = await observer.TryGetStatusAsync() ?? _status;
        }
        catch (GridAccessDeniedException denied)
        {
            // After the first user is added, operator calls are denied until the client has reconnected with its credentials.
            _installation.Cluster.Log.Write($"The status is unavailable: {denied.Message}");
        }
    }

    private Task SampleAsync()
    {
        MinReadySilos = Math.Min(MinReadySilos, _installation.ReadySilos);
        if (_status is not { } status)
            return Task.CompletedTask;
        if (_degraded.Elapsed > LongestDegraded)
            LongestDegraded = _degraded.Elapsed;
        if (status.Shards.All(shard => shard.Primary is not null && shard.InSync.Count(silo => !IsGone(silo)) > status.Replicas))
            _degraded.Reset();
        else
            _degraded.Start();
        return Task.CompletedTask;
    }

    private bool IsGone(string silo) => _containers.GetOrAdd(silo, FindContainer)?.Exit.IsCompleted != false;

    /// <summary>A silo's address has the form <c>S10.244.1.2:11111:GENERATION</c>.</summary>
    private Container? FindContainer(string silo) =>
        _installation.Cluster.RunningIn(Installation.Namespace).FirstOrDefault(
            container => container.Address == silo.TrimStart('S').Split(':')[0]);
}
