using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.FullSync;
using Grid.Node.Time;
using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Replication.Replica;
using Grid.Replication.Suspension;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>Runs this silo's <see cref="DemotionPolicy"/>, publishes its report, and hands over the primaries during a demotion.</summary>
/// <remarks>The rounds of heartbeats end the windows, so a healthy silo needs no timer and sends nothing for this.</remarks>
internal sealed partial class SiloDemoter(
    SiloMembership membership,
    SiloFactsCache siloFacts,
    PeerHeartbeat heartbeat,
    PeerDelays delays,
    SilenceLimits limits,
    SiloRole role,
    CopyHost host,
    CopyDisk disk,
    SyncSlots syncs,
    PrimaryEvacuation evacuation,
    GridSettings settings,
    ILocalSiloDetails local,
    EventRing events,
    TimeProvider time,
    ILogger<SiloDemoter> logger) : SiloLoop
{
    /// <summary>A round that is this early still ends the window, which would otherwise last for another round.</summary>
    private const int EarlyMs = 50;

    private readonly DemotionPolicy _policy = new(membership.Local, delays);
    private readonly WakeTimer _reportChanged = new(time);
    private readonly WakeTimer _evacuationDue = new(time);
    private long _windowEndsMs = long.MinValue;
    private bool _wasSuspended;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>A silo whose copies must move hands over its primaries anyway.</summary>
    private bool ShouldEvacuate =>
        siloFacts.Standings[membership.Local].Reason is StandingReason.Slow or StandingReason.FailedDisk && settings.Current.Rebalance;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        heartbeat.RoundSent += OnRound;
        membership.SiloSuspended += OnSuspended;
        try
        {
            await RunConcurrentlyAsync(stopping, PublishAsync, EvacuateAsync);
        }
        finally
        {
            heartbeat.RoundSent -= OnRound;
            membership.SiloSuspended -= OnSuspended;
        }
    }

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        _reportChanged.Dispose();
        _evacuationDue.Dispose();
    }

    private void OnSuspended(string silo)
    {
        if (silo == membership.Local)
            Volatile.Write(ref _wasSuspended, true);
    }

    private void OnRound()
    {
        long nowMs = time.NowMs;
        if (nowMs < _windowEndsMs)
            return;
        _windowEndsMs = nowMs + DemotionPolicy.WindowMs - EarlyMs;
        DemotionInputs inputs = ReadInputs();
        delays.EndWindow(membership.Current.Data.Alive, siloFacts.Standings.Slow, inputs.ThresholdMs);
        disk.Flushes.LateMs = inputs.ThresholdMs;
        _policy.EndWindow(inputs, nowMs);
        heartbeat.Plan.SlowSilos = [.. _policy.Watched];
        if (_policy.Report != role.Slowness.ToReport())
        {
            role.Slowness = SlownessFacts.From(_policy.Report);
            _reportChanged.Wake();
        }

        if (ShouldEvacuate)
            _evacuationDue.Wake();
    }

    private DemotionInputs ReadInputs()
    {
        GridOptions options = settings.Current;
        bool isAllowed = membership.HoldsData && options is { DemoteSlowSilos: true, Replicas: > 0 };
        Standings standings = siloFacts.Standings;
        SiloState[] peers = [.. standings.Active.Select(static silo => silo.State).Where(silo => silo.Silo != membership.Local)];
        IEnumerable<string> zones = peers.Select(static peer => peer.Zone);
        return new DemotionInputs
        {
            IsAllowed = isAllowed && !DemotionPolicy.WouldLoseZone(siloFacts.Own.Zone, zones, options.Replicas),
            ThresholdMs = options.SlowSiloThresholdMs,
            ProbationMs = options.SlowSiloProbationMs,
            GraceMs = 2 * options.JoinGraceMs,
            Peers = peers.ToDictionary(static peer => peer.Silo, peer => siloFacts.Of(peer.Silo).Slowness?.ToReport() ?? default),
            IsSyncing = syncs.Held > 0 || host.All.Any(static copy => copy.Replica is { Phase: ReplicaPhase.Loading }),
            Disk = disk.Flushes.EndWindow(),
            HasFailedDisk = disk.HasFailed && DemotionPolicy.DoMostDisksWork(membership.Local, standings),
            SuspendedAfterMs = Interlocked.Exchange(ref _wasSuspended, false) ? limits.SuspendMs : null,
        };
    }

    private async Task PublishAsync(CancellationToken stopping)
    {
        string? reported = null;
        while (true)
        {
            await _reportChanged.WaitAsync(Timeout.InfiniteTimeSpan, stopping);
            string? reason = role.Slowness.DescribeDemotion();
            if (reason != reported)
                Report(reason);
            reported = reason;
            await siloFacts.AnnounceAsync();
            _evacuationDue.Wake();
        }
    }

    private async Task EvacuateAsync(CancellationToken stopping)
    {
        while (true)
        {
            await _evacuationDue.WaitAsync(Timeout.InfiniteTimeSpan, stopping);
            if (ShouldEvacuate)
                await evacuation.HandOverAsync(isDrain: false, () => ShouldEvacuate ? null : "the demotion has ended");
        }
    }

    private void Report(string? reason)
    {
        if (reason is null)
        {
            LogReinstated();
            events.AddSilo(EventKind.SiloReinstated, EventSeverity.Info, $"{local.Name} is no longer demoted", host.Silo, local.Name);
            return;
        }

        LogDemoted(reason);
        events.AddSilo(EventKind.SiloDemoted, EventSeverity.Warning, $"{local.Name} was demoted because {reason}", host.Silo, local.Name);
    }

    [LoggerMessage(EventId = 2560, Level = LogLevel.Warning,
        Message = "This silo was demoted because {Reason}. Its primaries move, and commits stop waiting for its replicas where enough "
            + "others remain. Check its CPU limit, network and disk")]
    private partial void LogDemoted(string reason);

    [LoggerMessage(EventId = 2561, Level = LogLevel.Information,
        Message = "This silo is no longer demoted, and its replicas are rejoining their in-sync sets")]
    private partial void LogReinstated();
}
