using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client.Contracts;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Replication.Layout;
using Grid.Replication.Replica;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Caches facts about the silos, such as zone, weight, draining state and primaries, and sends this silo's facts to them. A change is sent
/// until each silo has confirmed it, so an idle cluster needs no polls.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of live silos.</remarks>
internal sealed partial class SiloFactsCache(
    IGridSiloServiceClient silos,
    SiloMembership membership,
    CopyHost host,
    LocalShards shards,
    PeerHeartbeat heartbeat,
    SiloRole role,
    GridSettings settings,
    SiloStalls stalls,
    AwaitedSilos awaited,
    OutdatedSilos outdated,
    CopyDisk disk,
    ITrafficMeter traffic,
    IOptions<GridZoneOptions> zone,
    ILogger<SiloFactsCache> logger,
    TimeProvider time) : SiloLoop, ISiloReports
{
    private static readonly TimeSpan AskPeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SendPeriod = TimeSpan.FromMilliseconds(AlignedTime.BeatMs);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PlacesTime = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, SiloFacts> _known = new(StringComparer.Ordinal);

    /// <summary>The newest revision that each silo has confirmed or is being sent.</summary>
    private readonly ConcurrentDictionary<string, long> _sent = new(StringComparer.Ordinal);
    private readonly Lock _recording = new();
    private readonly Lock _reporting = new();
    private SiloFacts _reported;
    private volatile KnownStandings? _standings;
    private long _stateChanges;
    private long _changes;
    private volatile bool _areReplicasUnread;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The facts about this silo.</summary>
    public SiloFacts Own
    {
        get
        {
            (int primaries, int offered) = CountCopies();
            return new SiloFacts(
                host.Silo,
                zone.Value.Zone,
                settings.Current.Weight,
                role.IsDraining || role.HeapShortage is not null || !membership.HoldsData,
                role.Leaves,
                primaries,
                (long)stalls.Longest(SiloStalls.Remembered).TotalMilliseconds,
                time.Now.UnixMs,
                IsOnDisk && !role.DrainsByHand && settings.Current.NodeLeftDelayMs > 0,
                offered)
            {
                Suspensions = SuspensionFacts.From(membership.Current.Suspensions),
                IsDebugged = Debugger.IsAttached,
                Slowness = role.Demotion,
                Tenure = (int)role.Tenure,
                IsDiskFailing = disk.Trouble is not null,
                Memory = (int)Placement.Memory,
                Protocol = SiloProtocol.Current,
                IsOnDisk = IsOnDisk,
                IsDataless = !membership.HoldsData,
                UsesApplicationDirectory = role.UsesApplicationDirectory,
                AreReplicasUnread = !host.Reads.Any(time.NowMs),
            };
        }
    }

    /// <summary>The placement of this silo's shards.</summary>
    public LocalPlacement Placement { get; } = new(host, new DataMemory(host, settings));

    /// <inheritdoc/>
    public long Changes => Volatile.Read(ref _changes);

    /// <inheritdoc/>
    public bool HasDisks =>
        membership.Current.Data.Active.Any(silo => Find(silo) is not { IsOnDisk: false, IsDiskFailing: false });

    /// <summary>Whether this silo's copies are on disk and therefore survive a restart.</summary>
    public bool IsOnDisk => disk is { IsKept: true, Trouble: null };

    /// <summary>The standings of the live silos. The same instance is returned until the membership or a silo's state changes.</summary>
    public Standings Standings
    {
        get
        {
            SiloMembership.View view = membership.Current;
            (long, bool) version = (Volatile.Read(ref _stateChanges), role.Leaves);
            if (_standings is { } known && ReferenceEquals(known.View, view) && known.Version == version)
                return known.Standings;
            HashSet<string> active = [.. view.Active], holders = [.. view.Data.Alive];
            SiloState own = Own.ToState();
            Standings standings = new([.. view.Alive
                .Select(silo => silo == own.Silo ? own : Of(silo).ToState())
                .Select(state => state with { IsInactive = !active.Contains(state.Silo), IsDataless = !holders.Contains(state.Silo) })]);
            _standings = new KnownStandings(view, version, own, standings);
            return standings;
        }
    }

    /// <summary>Whether all other silos report that nothing reads their replicas.</summary>
    public bool AreReplicasUnread => _areReplicasUnread;

    /// <summary>Returns the facts about a live silo. Among applications, one that has not responded yet counts as starting.</summary>
    public SiloFacts Of(string silo) => silo == host.Silo
        ? Own
        : Find(silo) ?? new SiloFacts(silo, "", 100, false, false, 0) { Tenure = role.HasTrial ? (int)SiloTenure.Starting : 0 };

    /// <inheritdoc/>
    public int[]? FindPrimaries(string silo) => Find(silo)?.Shards;

    /// <inheritdoc/>
    public SiloReplicas ReplicasOf(string silo) => silo == host.Silo
        ? new SiloReplicas(zone.Value.Zone, FindReadable() ?? [])
        : new SiloReplicas(Find(silo)?.Zone ?? "", Find(silo)?.ReadableReplicas ?? []);

    /// <summary>Returns the facts that another silo has reported, or null if it has not responded yet.</summary>
    public SiloFacts? Find(string silo) => _known.TryGetValue(silo, out SiloFacts facts) ? facts : null;

    /// <summary>The facts about the active silos that hold data.</summary>
    public SiloFacts[] Active => [.. membership.Current.Data.Active.Select(Of)];

    /// <summary>Returns this silo's facts for other silos. Every state that one of them sees has a revision of its own.</summary>
    /// <param name="isChanged">True to begin a new revision in any case.</param>
    public SiloFacts Report(bool isChanged = false)
    {
        lock (_reporting)
        {
            SiloFacts current = Own with { Shards = shards.Shards(), Suspects = heartbeat.Plan.Suspects, ReadableReplicas = FindReadable() };
            if (current.ToState() != _standings?.Own)
                Interlocked.Increment(ref _stateChanges);
            bool isSame = !isChanged && current.IsSameAs(_reported);
            _reported = current with { Revision = _reported.Revision + (isSame ? 0 : 1) };
            return _reported;
        }
    }

    /// <summary>Returns the response to a poll, which also has the facts that change too often to be sent.</summary>
    public SiloFacts Answer() => Report() with
    {
        PageBytes = host.PageBytes,
        Traffic = traffic.Read(),
        ApplicationHeapShare = role.MeasureApplicationHeap?.Invoke() ?? 0,
    };

    /// <summary>Returns the counters of the healthy silos as of their last polls, or null unless all of them have reported any.</summary>
    public TrafficSample[]? ReadTraffic()
    {
        List<TrafficSample> samples = [];
        foreach (string silo in membership.Current.Data.Active.Except(Standings.Demoted))
        {
            if ((silo == host.Silo ? traffic.Read() : Find(silo)?.Traffic) is not { } counters)
                return null;
            samples.Add(counters.ToSample(silo));
        }

        return [.. samples];
    }

    /// <summary>Records the facts that another silo has sent. That counts as a change, because it also stands for one of placement.</summary>
    /// <returns>Whether the layout is affected.</returns>
    public bool Note(SiloFacts facts)
    {
        if (facts.IsDataless)
            membership.MarkDataless(facts.Silo);

        // A new silo's report can precede the membership change. It is polled once it is known.
        if (!membership.Current.Alive.Contains(facts.Silo))
            return false;
        bool affectsLayout = Record(facts);
        Interlocked.Increment(ref _changes);
        return affectsLayout;
    }

    /// <summary>Polls all silos.</summary>
    public Task RefreshAsync() => PollAsync(static _ => true);

    /// <summary>Polls the silos that have not reported yet.</summary>
    public Task CompleteAsync() => PollAsync(silo => !_known.ContainsKey(silo));

    /// <summary>Sends this silo's facts to all other silos now.</summary>
    public async Task AnnounceAsync()
    {
        SiloFacts facts = Report(isChanged: true);
        await Task.WhenAll(membership.Current.Alive.Where(silo => silo != host.Silo).Select(silo => SendAsync(silo, facts)));
    }

    /// <summary>Sends this silo's facts to one silo, even if it has them.</summary>
    /// <returns>Whether the silo confirmed them.</returns>
    public Task<bool> NotifyAsync(string silo) => SendAsync(silo, Report());

    /// <summary>Returns the shards whose primaries are on a silo and the locations of their copies, or null on timeout.</summary>
    public async Task<SiloPlaces?> PlacesOfAsync(string silo) =>
        silo == host.Silo ? Placement.Read() : await silos.AskAsync(silo, static there => there.GetPlacesAsync(), PlacesTime, LogNoAnswer);

    protected override Task RunAsync(CancellationToken stopping) => RunConcurrentlyAsync(stopping, KeepPollingAsync, KeepSendingAsync);

    /// <summary>Counts the primaries, and the restored copies that wait for one.</summary>
    private (int Primaries, int Offered) CountCopies()
    {
        int primaries = 0;
        int offered = 0;
        foreach (HostedCopy copy in host.All)
        {
            if (copy.Primary is { } primary)
                primaries += primary.IsDown ? 0 : 1;
            else if (copy is { Replica: not { Phase: ReplicaPhase.Following }, Copy.RestoredFrom: not null, IsSpare: false })
                offered++;
        }

        return (primaries, offered);
    }

    private int[]? FindReadable()
    {
        if (zone.Value.Zone.Length == 0 || !settings.Current.ReplicaReads || role.IsDraining || role.Demotion.IsDemoted)
            return null;
        return [.. host.All.Where(static copy => copy.Replica is { Phase: ReplicaPhase.Following }).Select(static copy => copy.Shard)];
    }

    /// <summary>One more silo is polled in turn. It knows the suspensions even if the silo that changed them could not send them.</summary>
    private async Task KeepPollingAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(AskPeriod, AlignedTime.Of(time));
        long turn = membership.Current.Alive.TakeWhile(silo => silo != host.Silo).Count();
        do
        {
            string[] others = [.. membership.Current.Reachable.Where(silo => silo != host.Silo)];
            string? next = others.Length > 0 ? others[turn++ % others.Length] : null;
            await PollAsync(silo => silo == next || !_known.ContainsKey(silo));
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }

    private async Task KeepSendingAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(SendPeriod, AlignedTime.Of(time));
        heartbeat.SuspectsChanged += SendChanges;
        try
        {
            do
                SendChanges();
            while (await timer.WaitForNextTickAsync(stopping));
        }
        finally
        {
            heartbeat.SuspectsChanged -= SendChanges;
        }
    }

    /// <summary>Sends the facts to each silo that lacks their revision. A suspended silo receives them when it has resumed.</summary>
    private void SendChanges()
    {
        SiloFacts facts = Report();
        foreach (string silo in membership.Current.Reachable)
        {
            if (silo != host.Silo && _sent.GetValueOrDefault(silo) < facts.Revision)
                SendAsync(silo, facts).Ignore();
        }
    }

    private async Task<bool> SendAsync(string silo, SiloFacts facts)
    {
        bool isConfirmed = false;
        _sent[silo] = facts.Revision;
        try
        {
            isConfirmed = await silos.AnnounceAsync(silo, there => there.NoteFactsAsync(facts), AnswerTime, LogNoAnswer);
            return isConfirmed;
        }
        finally
        {
            if (!isConfirmed)
                _sent.TryRemove(KeyValuePair.Create(silo, facts.Revision));
        }
    }

    private async Task PollAsync(Func<string, bool> isDue)
    {
        IReadOnlyList<string> alive = membership.Current.Alive;
        foreach (string gone in _known.Keys.Union(_sent.Keys).Except(alive))
        {
            _known.TryRemove(gone, out _);
            _sent.TryRemove(gone, out _);
        }

        await Task.WhenAll(alive.Where(silo => silo != host.Silo && isDue(silo)).Select(AskAsync));
        UpdateReplicaReads();
    }

    /// <summary>Records late responses too, because the facts about a slow silo are the ones that matter most.</summary>
    private Task AskAsync(string silo) => silos.AskAsync(silo, async there => NoteAnswer(await there.GetFactsAsync()), AnswerTime, LogNoAnswer);

    private bool NoteAnswer(SiloFacts facts)
    {
        bool isAlive = membership.Current.Alive.Contains(facts.Silo);
        if (isAlive)
            Record(facts);
        return isAlive;
    }

    /// <returns>Whether the layout is affected.</returns>
    private bool Record(in SiloFacts facts)
    {
        if (OutdatedSilos.IsOutdated(facts))
        {
            outdated.RemoveAsync(facts.Silo).Ignore();
            return false;
        }

        if (facts.IsDataless)
            membership.MarkDataless(facts.Silo);
        SiloFacts? before;
        lock (_recording)
        {
            // Calls and responses can overtake each other.
            before = Find(facts.Silo);
            if (facts.Revision < before?.Revision)
                return false;
            double heapShare = facts.ApplicationHeapShare > 0 ? facts.ApplicationHeapShare : before?.ApplicationHeapShare ?? 0;
            _known[facts.Silo] = facts with { Traffic = facts.Traffic ?? before?.Traffic, ApplicationHeapShare = heapShare };
            awaited.Note(facts);
            heartbeat.Plan.OnReport(facts.Silo, facts.Suspects ?? [], time.NowMs);
        }

        if (facts.Suspensions is { } reported)
            membership.Learn(new Suspensions(reported.Version, [.. reported.Silos]), isStored: false);
        bool hasNewState = facts.ToState() != before?.ToState();
        if (hasNewState)
            Interlocked.Increment(ref _stateChanges);
        if (facts.AreReplicasUnread != before?.AreReplicasUnread)
            UpdateReplicaReads();
        if (facts.Revision != before?.Revision)
            Interlocked.Increment(ref _changes);
        return hasNewState;
    }

    private void UpdateReplicaReads()
    {
        lock (_recording)
            _areReplicasUnread = membership.Current.Alive.All(silo => silo == host.Silo || Of(silo).AreReplicasUnread);
    }

    private sealed record KnownStandings(SiloMembership.View View, (long Changes, bool Leaves) Version, SiloState Own, Standings Standings);

    [LoggerMessage(EventId = 2114, Level = LogLevel.Debug, Message = "Failed to poll silo {Silo}: {Reason}; keeping its last known state")]
    private partial void LogNoAnswer(string silo, string reason);
}
