using System.Runtime.CompilerServices;
using Grid.Tests.Simulation;

namespace Grid.Tests.Scale;

/// <summary>
/// A model of Orleans' membership agent. It writes its silo's row, gossips those writes, and reads the table periodically and on request.
/// It sends no probes, so only Grid's failure detection suspends a silo or votes it dead.
/// </summary>
internal sealed class SimMembershipAgent(SimCluster cluster, SimNode node, SimMembershipTable stored, Func<IMembershipTable> filtered)
    : IClusterMembershipService
{
    private const int MaxGossipDelayMs = 100;
    private const int MaxBackoffMs = 1000;
    private static readonly TimeSpan RefreshPeriod = TimeSpan.FromSeconds(5);

    private List<TaskCompletionSource> _subscribers = [];
    private List<TaskCompletionSource>? _refreshing;
    private TableContents? _gossip;

    public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } = stored.Newest.Snapshot;

    public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => FollowAsync();

    private World World => cluster.World;

    private DateTime Now => node.Silo.Scheduler.GetUtcNow().UtcDateTime;

    public async ValueTask Refresh(MembershipVersion minimumVersion = default, CancellationToken cancellationToken = default)
    {
        do
        {
            // Callers share a read. Each has its own task, because further continuations of one task would run on the thread pool.
            TaskCompletionSource done = new();
            bool isFirst = _refreshing is null;
            (_refreshing ??= []).Add(done);
            if (isFirst)
                node.Run(Causes.Membership, ReadAsync);
            await done.Task;
        }
        while (CurrentSnapshot.Version < minimumVersion);
    }

    public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();

    /// <summary>Writes this silo's status and tells the other silos.</summary>
    public async Task SetStatusAsync(SiloStatus status)
    {
        MembershipEntry row = new()
        {
            SiloAddress = node.SiloAddress,
            SiloName = node.Name,
            Status = status,
            StartTime = Now,
            IAmAliveTime = Now,
        };
        while (!await stored.InsertRowAsync(row, (await stored.ReadAllAsync(default)).Version.Next(), default))
            await Task.Delay(TimeSpan.FromMilliseconds(World.Random.Between(1, MaxBackoffMs)), node.Silo.Scheduler);
        Adopt(stored.Newest);
        foreach (SimNode other in cluster.Nodes.Where(other => other != node && World.Reaches(node.Silo, other.Silo)))
        {
            cluster.Costs.CountCall(Causes.Membership, node.Silo, other.Silo);
            other.Agent.OnGossip(stored.Newest);
        }
    }

    /// <summary>Reads the table and writes a heartbeat to it, periodically.</summary>
    public async Task RunAsync()
    {
        using PeriodicTimer timer = new(RefreshPeriod, node.Silo.Scheduler);
        do
        {
            await Refresh();
            await stored.UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = node.SiloAddress, IAmAliveTime = Now }, default);
        }
        while (await timer.WaitForNextTickAsync());
    }

    private void OnGossip(TableContents table)
    {
        if (_gossip is null)
        {
            World.After(World.Random.Between(1, MaxGossipDelayMs) * 1000L, node.Silo, () =>
            {
                TableContents newest = _gossip!;
                _gossip = null;
                Adopt(newest);
            });
        }

        _gossip = _gossip?.Version > table.Version ? _gossip : table;
    }

    private async Task ReadAsync()
    {
        await filtered().ReadAllAsync(default);
        Adopt(stored.Newest);
        List<TaskCompletionSource> waiting = _refreshing!;
        _refreshing = null;
        waiting.ForEach(static done => done.SetResult());
    }

    private void Adopt(TableContents table)
    {
        if (table.Version <= CurrentSnapshot.Version.Value)
            return;
        CurrentSnapshot = table.Snapshot;
        if (CurrentSnapshot.GetSiloStatus(node.SiloAddress) == SiloStatus.Dead)
        {
            World.After(0, null, () => World.Crash(node.Silo, restart: false));
            return;
        }

        List<TaskCompletionSource> waiting = _subscribers;
        _subscribers = [];
        waiting.ForEach(static changed => changed.SetResult());
    }

    private async IAsyncEnumerable<ClusterMembershipSnapshot> FollowAsync([EnumeratorCancellation] CancellationToken cancellation = default)
    {
        while (true)
        {
            TaskCompletionSource changed = new();
            _subscribers.Add(changed);
            yield return CurrentSnapshot;
            await changed.Task.WaitAsync(cancellation);
        }
    }
}
