using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Requests;

/// <summary>
/// Caches the locations of the primaries, which the silos report when they change. The map is only a hint that saves a hop: a silo
/// forwards misdirected batches.
/// </summary>
/// <remarks>Silos to which this one sends requests are also polled twice a second, to find those that need a detour.</remarks>
internal sealed partial class PrimaryMap(
    LocalShards shards,
    SiloTransport transport,
    IGridSiloServiceClient silos,
    SiloMembership membership,
    ISiloReports reports,
    IOptions<GridOptions> options,
    TimeProvider time,
    ILogger<PrimaryMap> logger) : SiloLoop
{
    /// <summary>The number of silos that are asked for a detour after each missed poll.</summary>
    private const int RelaysPerPoll = 4;

    /// <summary>All silos are polled if a shard has had no location for this many polls, because a partition may hide its report.</summary>
    private const int PollsBeforeSearch = 4;

    /// <summary>If no silo needs a poll, the map is still updated this often, for changes that no report announces.</summary>
    private const int QuietPollsPerUpdate = 10;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ReportPeriod = TimeSpan.FromMilliseconds(AlignedTime.BeatMs);

    private readonly PrimaryLocations _locations = new();
    private readonly bool[] _isUsed = new bool[options.Value.ShardCount];
    private readonly int[] _pollsWithoutLocation = new int[options.Value.ShardCount];
    private string?[] _siloOfShard = [];
    private string?[] _nextHops = [];
    private long _appliedChanges;
    private int _nextRelay;

    /// <summary>Occurs after each update, even if nothing has changed. Handlers must not block.</summary>
    public event Action? Updated;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    private long Changes => reports.Changes + shards.Changes;

    /// <summary>Returns the silo of a shard's primary, or null if it is unknown.</summary>
    public string? SiloOf(int shard)
    {
        if (shards.Find(shard) is not null)
            return membership.Local;
        string?[] map = Volatile.Read(ref _siloOfShard);
        return (uint)shard < (uint)map.Length ? map[shard] : null;
    }

    /// <summary>Returns the silo to which requests for a remote primary are sent: its own, or one that can reach it. Null if unknown.</summary>
    public string? NextHopOf(int shard)
    {
        string?[] nextHops = Volatile.Read(ref _nextHops);
        if ((uint)shard >= (uint)nextHops.Length)
            return null;
        if (!_isUsed[shard])
            _isUsed[shard] = true;
        return nextHops[shard];
    }

    /// <summary>Polls a silo on behalf of one that cannot reach it.</summary>
    /// <returns>Its primaries, or none if it does not respond to this silo either.</returns>
    public async Task<int[]> PollForRelayAsync(string silo)
    {
        if (!membership.Current.Active.Contains(silo) || !await TryPollAsync(silo))
            return [];
        lock (_locations)
            return _locations.ReportedBy(silo);
    }

    /// <summary>Returns the routing information for clients.</summary>
    public FrontInfo Describe()
    {
        string[] active = [.. membership.Current.Active];
        Dictionary<string, int> indexes = active.Index().ToDictionary(static silo => silo.Item, static silo => silo.Index);
        int[] map = new int[options.Value.ShardCount];
        for (int shard = 0; shard < map.Length; shard++)
            map[shard] = SiloOf(shard) is { } silo ? indexes.GetValueOrDefault(silo, -1) : -1;
        SiloReplicas[] replicas = Array.ConvertAll(active, reports.ReplicasOf);
        bool hasReplicas = Array.Exists(replicas, static silo => silo.Shards.Length > 0);
        return new FrontInfo(membership.Local, active, map) { Replicas = hasReplicas ? replicas : null };
    }

    /// <summary>Polls the other silos now.</summary>
    public Task RefreshAsync() => PollAsync(membership.Current.Active);

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, KeepAsync, ApplyReportsAsync, WatchAsync);

    private async Task KeepAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(PollPeriod, AlignedTime.Of(time));
        int quietPolls = 0;
        do
        {
            IReadOnlyList<string> due = TakeDueSilos();
            if (due.Count > 0 || ++quietPolls % QuietPollsPerUpdate == 0)
                await PollAsync(due);
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }

    /// <summary>Applies reports together, because every silo sends some during a rebalance and an update visits every shard.</summary>
    private async Task ApplyReportsAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(ReportPeriod, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (Changes != Volatile.Read(ref _appliedChanges))
                Update();
        }
    }

    /// <summary>Removes dead silos from the map. Their shards are reached by plain grain calls until the new locations are known.</summary>
    private async Task WatchAsync(CancellationToken stopping)
    {
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping))
            Update();
    }

    private IReadOnlyList<string> TakeDueSilos()
    {
        IReadOnlyList<string> active = membership.Current.Active;
        lock (_locations)
        {
            HashSet<string> used = transport.TakeUsedSilos();
            bool isSearching = false;
            for (int shard = 0; shard < _nextHops.Length; shard++)
            {
                if (_isUsed[shard] && _nextHops[shard] is { } nextHop)
                    used.Add(nextHop);
                _isUsed[shard] = false;
                _pollsWithoutLocation[shard] = SiloOf(shard) is null ? Math.Min(_pollsWithoutLocation[shard] + 1, PollsBeforeSearch) : 0;
                isSearching |= _pollsWithoutLocation[shard] == PollsBeforeSearch;
            }

            return isSearching ? active : [.. active.Where(silo => silo != membership.Local && IsDue(silo))];

            bool IsDue(string silo) => used.Contains(silo) || _locations.IsMissed(silo) || reports.FindPrimaries(silo) is null;
        }
    }

    private async Task PollAsync(IReadOnlyList<string> due)
    {
        await Task.WhenAll(due.Where(silo => silo != membership.Local).Select(AskAsync));
        Update();
    }

    private async Task<bool> TryPollAsync(string silo)
    {
        if (await silos.AskAsync(silo, static there => there.GetReignsAsync(), PollPeriod, LogSilent) is not { } polled)
            return false;

        // Reports are ordered and responses are not, so a response must not replace a report.
        lock (_locations)
            _locations.OnAnswer(silo, reports.FindPrimaries(silo) ?? polled);
        return true;
    }

    private async Task AskAsync(string silo)
    {
        if (await TryPollAsync(silo))
            return;
        string[] relays;
        lock (_locations)
        {
            if (!_locations.OnMiss(silo))
                return;
            relays = ChooseRelays(silo);
        }

        int[][] seen = await Task.WhenAll(relays.Select(relay => AskRelayAsync(relay, silo)));
        int found = Array.FindIndex(seen, static shards => shards.Length > 0);
        lock (_locations)
            _locations.OnDetour(silo, found < 0 ? null : relays[found], found < 0 ? [] : seen[found]);
    }

    /// <summary>Returns the current relay, if any, and a few other silos in turn. Called under the lock.</summary>
    private string[] ChooseRelays(string silo)
    {
        string[] able = [.. _locations.Responsive];
        string? current = _locations.FindRelay(silo);
        _nextRelay = (_nextRelay + RelaysPerPoll) % Math.Max(able.Length, 1);
        IEnumerable<string> inTurn = able.Skip(_nextRelay).Concat(able).Take(RelaysPerPoll);
        return [.. able.Where(relay => relay == current).Union(inTurn)];
    }

    private async Task<int[]> AskRelayAsync(string relay, string silo) =>
        await silos.AskAsync(relay, there => there.GetReignsOfAsync(silo), PollPeriod, LogSilent) ?? [];

    private void Update()
    {
        lock (_locations)
        {
            Volatile.Write(ref _appliedChanges, Changes);
            IReadOnlyList<string> active = membership.Current.Active;
            foreach (string silo in active)
            {
                if (reports.FindPrimaries(silo) is { } reported)
                    _locations.OnReport(silo, reported);
            }

            (string?[] map, string?[] nextHops) = _locations.Map(active, _isUsed.Length);
            Volatile.Write(ref _siloOfShard, map);
            Volatile.Write(ref _nextHops, nextHops);
            transport.SetSilos(nextHops, FindZoneReplicas());
        }

        Updated?.Invoke();
    }

    /// <summary>Returns the silos that answer the gets for the shards of which this silo has no copy. Called under the lock.</summary>
    private string?[] FindZoneReplicas()
    {
        SiloReplicas own = reports.ReplicasOf(membership.Local);
        if (own.Zone.Length == 0)
            return [];
        FrontInfo info = Describe();
        int[] chosen = ZoneReplicas.Choose(info.SiloOfShard, info.Replicas, own.Zone);
        string?[] nearest = Array.ConvertAll(chosen, info.Silos.ElementAtOrDefault);
        foreach (int shard in own.Shards)
            nearest[shard] = null;
        return Array.ConvertAll(nearest, silo => silo is null || silo == membership.Local || _locations.IsMissed(silo) ? null : silo);
    }

    [LoggerMessage(EventId = 2602, Level = LogLevel.Debug, Message = "Failed to poll silo {Silo} for its primaries: {Reason}")]
    private partial void LogSilent(string silo, string reason);
}
