using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Formats.Operations;
using Grid.Replication.Layout;
using Grid.Replication.Replica;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Disks;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Caches facts about the silos, such as zone, weight and draining state. Silos broadcast their changes and are also polled periodically.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of live silos.</remarks>
internal sealed partial class SiloFactsCache(
    IGridSiloServiceClient silos,
    SiloMembership membership,
    CopyHost host,
    SiloRole role,
    GridSettings settings,
    SiloStalls stalls,
    AwaitedSilos awaited,
    CopyDisk disk,
    IOptions<GridZoneOptions> zone,
    ILogger<SiloFactsCache> logger,
    TimeProvider time) : SiloLoop, ISiloVersions
{
    private static readonly TimeSpan AskPeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PlacesTime = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, SiloFacts> _known = new(StringComparer.Ordinal);
    private string[] _draining = [];
    private bool _announcedDebugger;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The facts about this silo.</summary>
    public SiloFacts Own => new(
        host.Silo,
        zone.Value.Zone,
        settings.Current.Weight,
        role.IsDraining,
        role.Leaves,
        host.All.Count(static copy => copy.Primary is { IsDown: false }),
        (long)stalls.Longest(SiloStalls.Remembered).TotalMilliseconds,
        time.Now.UnixMs,
        IsOnDisk && !role.DrainsByHand && settings.Current.NodeLeftDelayMs > 0,
        host.All.Count(static copy => copy is { Copy.RestoredFrom: not null, Primary: null, IsSpare: false, Replica: not { Phase: ReplicaPhase.Following } }))
    {
        Suspensions = SuspensionFacts.From(membership.Current.Suspensions),
        IsDebugged = Debugger.IsAttached,
        SupportedFormatLevel = FormatLevels.Supported,
    };

    /// <summary>Whether a joined silo runs a version without suspensions. Such a silo would wait for the suspended silo's death.</summary>
    public bool IsClusterMixed => membership.Current.Joined.Any(silo => _known.TryGetValue(silo, out SiloFacts facts) && facts.Suspensions is null);

    /// <summary>Whether this silo's copies are on disk and therefore survive a restart.</summary>
    public bool IsOnDisk => disk is { IsKept: true, Trouble: null };

    /// <summary>The draining silos, sorted. The same array instance is returned until the set changes.</summary>
    public string[] Draining => Volatile.Read(ref _draining);

    /// <summary>Returns the facts about a live silo, or defaults if it has not responded yet.</summary>
    public SiloFacts Of(string silo) => silo == host.Silo ? Own : _known.TryGetValue(silo, out SiloFacts facts) ? facts : new SiloFacts(silo, "", 100, false, false, 0);

    /// <inheritdoc/>
    public bool Supports(string silo, int formatLevel) => Of(silo).SupportedFormatLevel >= formatLevel;

    /// <summary>Returns the facts that another silo has reported, or null if it has not responded yet.</summary>
    public SiloFacts? Find(string silo) => _known.TryGetValue(silo, out SiloFacts facts) ? facts : null;

    /// <summary>The facts about all active silos.</summary>
    public SiloFacts[] Active => [.. membership.Current.Active.Select(Of)];

    /// <summary>The silos that can receive copies.</summary>
    public string[] Staying => [.. LayoutSilo.Staying(Active.Select(static facts => facts.ToLayout())).Select(static silo => silo.Silo)];

    /// <summary>Records the facts that another silo reported.</summary>
    public void Note(SiloFacts facts)
    {
        Record(facts);
        UpdateDraining();
    }

    /// <summary>Polls all silos.</summary>
    public async Task RefreshAsync()
    {
        IReadOnlyList<string> alive = membership.Current.Alive;
        foreach (string gone in _known.Keys.Except(alive))
            _known.TryRemove(gone, out _);
        await Task.WhenAll(alive.Where(silo => silo != host.Silo).Select(AskAsync));
        UpdateDraining();
    }

    /// <summary>Sends this silo's facts to all other silos.</summary>
    public async Task AnnounceAsync()
    {
        UpdateDraining();
        await Task.WhenAll(membership.Current.Alive.Where(silo => silo != host.Silo).Select(AnnounceAsync));
    }

    /// <summary>Announces a debugger before it stops the process, which the periodic poll might miss. One caller at a time.</summary>
    public void AnnounceDebuggerChange()
    {
        if (_announcedDebugger == Debugger.IsAttached)
            return;
        _announcedDebugger = !_announcedDebugger;
        _ = AnnounceAsync();
    }

    /// <summary>Returns the shards whose primaries are on a silo and the locations of their copies, or null on timeout.</summary>
    public async Task<SiloPlaces?> PlacesOfAsync(string silo) =>
        silo == host.Silo ? CopyReports.Places(host) : await silos.AskAsync(silo, static there => there.GetPlacesAsync(), PlacesTime, LogNoAnswer);

    /// <summary>Records late responses too, because the facts about a slow silo are the ones that matter most.</summary>
    private Task AskAsync(string silo) => silos.AskAsync(silo, async there => NoteAnswer(await there.GetFactsAsync()), AnswerTime, LogNoAnswer);

    private bool NoteAnswer(SiloFacts facts)
    {
        bool isAlive = membership.Current.Alive.Contains(facts.Silo);
        if (isAlive)
            Record(facts);
        return isAlive;
    }

    private void Record(in SiloFacts facts)
    {
        _known[facts.Silo] = facts;
        awaited.Note(facts);
        if (facts.Suspensions is { } reported)
            membership.Learn(new Suspensions(reported.Version, [.. reported.Silos]), isStored: false);
    }

    private Task AnnounceAsync(string silo) => silos.AnnounceAsync(silo, there => there.NoteFactsAsync(Own), AnswerTime, LogNoAnswer);

    private void UpdateDraining()
    {
        string[] draining = [.. membership.Current.Alive.Where(silo => Of(silo).Draining)];
        if (!draining.SequenceEqual(Draining))
            Volatile.Write(ref _draining, draining);
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(AskPeriod, AlignedTime.Of(time));
        do
            await RefreshAsync();
        while (await timer.WaitForNextTickAsync(stopping));
    }

    [LoggerMessage(EventId = 2114, Level = LogLevel.Debug, Message = "Failed to poll silo {Silo}: {Reason}; keeping its last known state")]
    private partial void LogNoAnswer(string silo, string reason);
}
