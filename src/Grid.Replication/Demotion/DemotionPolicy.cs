using Grid.Replication.Layout;
using Grid.Replication.Suspension;

namespace Grid.Replication.Demotion;

/// <summary>Decides which peer a silo reports as slow, and when the silo itself is demoted and reinstated.</summary>
/// <remarks>
/// Each silo is the only writer of its own state, so a demotion needs no metadata store and ends with the process. If two silos find
/// themselves slow at once, only the first by address counts, and the other withdraws. Not thread-safe.
/// </remarks>
/// <param name="own">This silo.</param>
/// <param name="delays">The round trips to the peers. The caller ends their window before that of the policy.</param>
internal sealed class DemotionPolicy(string own, PeerDelays delays)
{
    /// <summary>The length of a window.</summary>
    public const int WindowMs = 1000;

    private const int MinPeers = 2;

    /// <summary>Longer than the peers report the delays that a sync has caused.</summary>
    private const int SyncGraceMs = 10 * WindowMs;

    /// <summary>A disk's delay stays in the report without new flushes, because a stalled disk elsewhere blocks the writers.</summary>
    private const int DiskReportMs = 30 * WindowMs;

    /// <summary>A reported silo is watched for this long, so that all witnesses measure its next pauses.</summary>
    private const int WatchMs = 30 * WindowMs;

    /// <summary>Each suspension costs a failover and a rebalance, so a few are enough even if the pauses are a small share.</summary>
    private const int SuspensionsToDemote = 3;
    private const int SuspensionHorizonMs = 300_000;

    /// <summary>
    /// Disks of one size fill up together. The other silos report theirs within this many windows, which excuses this one.
    /// </summary>
    private const int FailedWindowsToDemote = 3;

    private readonly DelayHistory _disk = new();
    private readonly Probation _probation = new();
    private readonly Queue<long> _suspendedAtMs = new();
    private readonly Dictionary<string, long> _watchedUntilMs = [];
    private string[] _peers = [];
    private long _settlesAtMs = long.MinValue;
    private long _syncGraceEndsMs = long.MinValue;
    private long _flushedAtMs;
    private long _diskPeakEndsMs;
    private int _failedDiskWindows;

    /// <summary>The silos that were recently reported as slow. This silo must send heartbeats to them.</summary>
    public IReadOnlyCollection<string> Watched => _watchedUntilMs.Keys;

    /// <summary>The report for the other silos.</summary>
    public SlownessReport Report { get; private set; }

    private bool HasFailedDisk => _failedDiskWindows == FailedWindowsToDemote;

    /// <summary>Returns whether more than half of the disks work, although that of the given silo has failed.</summary>
    public static bool DoMostDisksWork(string silo, Standings standings) =>
        2 * standings.Active.Count(other => other.State.IsDiskFailing || other.State.Silo == silo) < standings.Active.Count;

    /// <summary>Returns whether a demotion of this silo could leave all in-sync copies of a shard in the other one of two zones.</summary>
    /// <param name="ownZone">This silo's zone.</param>
    /// <param name="peerZones">The zone of each other silo.</param>
    /// <param name="replicas">The number of replicas of a shard. A single one stays in sync during a demotion.</param>
    public static bool WouldLoseZone(string ownZone, IEnumerable<string> peerZones, int replicas)
    {
        string[] elsewhere = [.. peerZones.Where(zone => zone != ownZone)];
        return replicas > 1 && elsewhere.Length >= replicas && elsewhere.Distinct().Count() == 1;
    }

    /// <summary>Updates <see cref="Report"/>.</summary>
    public void EndWindow(in DemotionInputs inputs, long nowMs)
    {
        bool havePeersChanged = inputs.Peers.Count != _peers.Length || !_peers.All(inputs.Peers.ContainsKey);
        if (havePeersChanged)
        {
            _peers = [.. inputs.Peers.Keys];
            _settlesAtMs = nowMs + inputs.GraceMs;
        }

        if (inputs.IsSyncing)
            _syncGraceEndsMs = nowMs + SyncGraceMs;
        if (inputs.SuspendedAfterMs is not null)
            CountSuspension(nowMs);
        string? demotedPeer = inputs.Peers.Where(static peer => peer.Value.Kind == DemotionKind.Slow)
            .Select(static peer => peer.Key)
            .Min(StringComparer.Ordinal);
        ReportSlowPeer(demotedPeer);
        UpdateWatched(inputs.Peers.Values, nowMs);
        _failedDiskWindows = inputs.HasFailedDisk ? Math.Min(_failedDiskWindows + 1, FailedWindowsToDemote) : 0;
        JudgeDisk(inputs, nowMs);
        ReportDisk(inputs, nowMs);

        // Slowness is relative to the other silos, but a disk's errors are not.
        bool yields = demotedPeer is not null && (!Report.IsDemoted || string.CompareOrdinal(demotedPeer, own) < 0);
        if (!inputs.IsAllowed || inputs.Peers.Count < MinPeers || (!HasFailedDisk && (havePeersChanged || yields)))
            Reinstate();
        else
            Decide(inputs, nowMs);
    }

    private void Decide(in DemotionInputs inputs, long nowMs)
    {
        (DemotionCause cause, long delayMs) = FindCause(inputs);
        if (cause == DemotionCause.None)
        {
            if (Report.IsDemoted && _probation.Advance(nowMs))
                Reinstate();
            return;
        }

        if (!Report.IsDemoted)
        {
            // A suspension can cause a sync, which must not excuse the next suspension. Nothing excuses a disk's errors.
            bool isExcused = nowMs < _settlesAtMs || (nowMs < _syncGraceEndsMs && cause != DemotionCause.Suspensions);
            if (isExcused && !HasFailedDisk)
                return;
            _probation.OnDemoted(nowMs);
        }

        // A long pause is both a suspension and a late response, so a change between those two causes is not news.
        SlownessReport next = Report with { Cause = cause, CauseMs = delayMs };
        if (next.Kind != Report.Kind || (cause is DemotionCause.Disk) != (Report.Cause is DemotionCause.Disk))
            Report = next;
        _probation.Restart(inputs.ProbationMs, nowMs);
    }

    private (DemotionCause Cause, long DelayMs) FindCause(in DemotionInputs inputs)
    {
        if (HasFailedDisk)
            return (DemotionCause.Disk, 0);
        if (inputs.SuspendedAfterMs is { } silenceMs && (Report.IsDemoted || _suspendedAtMs.Count >= SuspensionsToDemote))
            return (DemotionCause.Suspensions, silenceMs);
        SlownessReport[] witnesses = [.. inputs.Peers.Values.Where(report => report.SlowPeer == own)];
        if (witnesses.Length >= Suspensions.Quorum(inputs.Peers.Count + 1))
            return (DemotionCause.Responses, witnesses.Min(static report => report.SlowPeerMs));
        return _disk.IsSlow ? (DemotionCause.Disk, _disk.OutlierMs) : default;
    }

    private void Reinstate() => Report = Report with { Cause = DemotionCause.None, CauseMs = 0 };

    private void CountSuspension(long nowMs)
    {
        _suspendedAtMs.Enqueue(nowMs);
        while (nowMs - _suspendedAtMs.Peek() > SuspensionHorizonMs)
            _suspendedAtMs.Dequeue();
    }

    private void ReportSlowPeer(string? demotedPeer)
    {
        (string? peer, long delayMs) = delays.FindSlow(demotedPeer);
        if (peer != Report.SlowPeer)
            Report = Report with { SlowPeer = peer, SlowPeerMs = delayMs };
    }

    private void UpdateWatched(IEnumerable<SlownessReport> reports, long nowMs)
    {
        foreach (string slow in reports.Append(Report).Select(static report => report.SlowPeer).OfType<string>())
            _watchedUntilMs[slow] = nowMs + WatchMs;
        foreach ((string silo, long untilMs) in _watchedUntilMs)
        {
            if (nowMs >= untilMs)
                _watchedUntilMs.Remove(silo);
        }
    }

    private void JudgeDisk(in DemotionInputs inputs, long nowMs)
    {
        // Unlike a silent peer, a disk for which no write waits is not slow.
        IEnumerable<long> othersMs = inputs.Peers.Values.Select(static report => report.DiskMs).Where(static diskMs => diskMs > 0);
        if (_disk.Add(inputs.Disk.GetValueOrDefault(), othersMs, nowMs))
            _disk.Judge(others: [], Report.IsDemoted);
    }

    /// <summary>Every change of the report is sent to all silos, so the delay has headroom, and all fast disks report the same.</summary>
    /// <remarks>A stall stays in the report while it could be part of a series, so disks that stall in turn excuse each other.</remarks>
    private void ReportDisk(in DemotionInputs inputs, long nowMs)
    {
        if (inputs.Disk is not { DelayMs: long delayMs })
        {
            if (nowMs - _flushedAtMs >= DiskReportMs)
                Report = Report with { DiskMs = 0 };
            return;
        }

        _flushedAtMs = nowMs;
        bool hasFallen = delayMs < Report.DiskMs / DelayHistory.OutlierFactor;
        if (hasFallen && nowMs < _diskPeakEndsMs)
            return;
        _diskPeakEndsMs = nowMs + (long)Math.Min(delayMs / DelayHistory.ShareToStayDemoted, DelayHistory.HorizonMs);
        if (hasFallen || delayMs >= Report.DiskMs)
            Report = Report with { DiskMs = Math.Max(delayMs + (delayMs / 2), inputs.ThresholdMs / DelayHistory.OutlierFactor) };
    }
}
