using Grid.Formats;
using Grid.Replication.Suspension;

namespace Grid.Replication.Demotion;

/// <summary>Decides which peer a silo reports as slow, and when the reports of its peers demote the silo itself.</summary>
/// <remarks>
/// Each silo is the only writer of its own state, so a demotion needs no metadata store and ends with the process. If two silos demote
/// themselves at once, only the first by address counts, and the other withdraws. Not thread-safe.
/// </remarks>
/// <param name="own">This silo.</param>
/// <param name="delays">The round trips to the peers. The caller ends their window before that of the policy.</param>
internal sealed class DemotionPolicy(string own, PeerDelays delays)
{
    /// <summary>The length of a window.</summary>
    public const int WindowMs = 1000;

    private const int MaxProbationFactor = 16;
    private const int MinPeers = 2;

    /// <summary>Longer than the peers remember the delays that a sync has caused.</summary>
    private const int SyncGraceMs = 10 * WindowMs;

    /// <summary>A disk's delay stays in the report without new flushes, because a stalled disk elsewhere blocks the writers.</summary>
    private const int DiskReportMs = 30 * WindowMs;

    /// <summary>After this time without a demotion, the next probation has the initial length again.</summary>
    private const int RelapseMs = 600_000;

    private readonly DelayHistory _disk = new();
    private string[] _peers = [];
    private long _exemptUntilMs = long.MinValue;
    private long _flushedAtMs;
    private long _probationEndsMs;
    private int _demotions;

    /// <summary>The report for the other silos.</summary>
    public SlownessReport Report { get; private set; }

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
            _exemptUntilMs = Math.Max(_exemptUntilMs, nowMs + inputs.GraceMs);
        }

        if (inputs.IsSyncing)
            _exemptUntilMs = Math.Max(_exemptUntilMs, nowMs + SyncGraceMs);
        string? demotedPeer = inputs.Peers.Where(static peer => peer.Value.IsDemoted)
            .Select(static peer => peer.Key)
            .Min(StringComparer.Ordinal);
        ReportSlowPeer(delays.FindSlow(demotedPeer));
        ReportDisk(inputs, nowMs);

        bool yields = demotedPeer is not null && (!Report.IsDemoted || string.CompareOrdinal(demotedPeer, own) < 0);
        if (!inputs.IsAllowed || inputs.Peers.Count < MinPeers || havePeersChanged || yields)
            Reinstate();
        else
            Decide(inputs, nowMs);
    }

    private void Decide(in DemotionInputs inputs, long nowMs)
    {
        (DemotionCause cause, long delayMs) = FindCause(inputs.Peers);
        if (cause == DemotionCause.None)
        {
            if (nowMs >= _probationEndsMs)
                Reinstate();
            return;
        }

        if (!Report.IsDemoted)
        {
            if (nowMs < _exemptUntilMs)
                return;
            _demotions = nowMs - _probationEndsMs < RelapseMs ? _demotions + 1 : 1;
        }

        if (cause != Report.Cause)
            Report = Report with { Cause = cause, CauseMs = delayMs };
        Backoff probation = Backoff.FromMilliseconds(inputs.ProbationMs, MaxProbationFactor * inputs.ProbationMs);
        _probationEndsMs = nowMs + probation.GetDelayMs(_demotions);
    }

    private (DemotionCause Cause, long DelayMs) FindCause(IReadOnlyDictionary<string, SlownessReport> peers)
    {
        SlownessReport[] witnesses = [.. peers.Values.Where(report => report.SlowPeer == own)];
        if (witnesses.Length >= Suspensions.Quorum(peers.Count + 1))
            return (DemotionCause.Responses, witnesses.Min(static report => report.SlowPeerMs));
        return _disk.IsSlow(Report.IsDemoted) ? (DemotionCause.Disk, _disk.UsualMs) : default;
    }

    private void Reinstate() => Report = Report with { Cause = DemotionCause.None, CauseMs = 0 };

    private void ReportSlowPeer(string? peer)
    {
        if (peer != Report.SlowPeer)
            Report = Report with { SlowPeer = peer, SlowPeerMs = peer is null ? 0 : delays.UsualMs(peer) };
    }

    /// <summary>Every change of the report is sent to all silos, so the delay has headroom, and all fast disks report the same.</summary>
    private void ReportDisk(in DemotionInputs inputs, long nowMs)
    {
        IEnumerable<long> othersMs = inputs.Peers.Values.Select(static report => report.DiskMs).Where(static diskMs => diskMs > 0);
        _disk.Add(inputs.DiskMs ?? 0, othersMs, inputs.ThresholdMs);
        if (inputs.DiskMs is { } delayMs)
        {
            _flushedAtMs = nowMs;
            if (delayMs >= Report.DiskMs || delayMs < Report.DiskMs / 3)
                Report = Report with { DiskMs = Math.Max(delayMs + (delayMs / 2), inputs.ThresholdMs / DelayHistory.OutlierFactor) };
        }
        else if (nowMs - _flushedAtMs >= DiskReportMs)
        {
            Report = Report with { DiskMs = 0 };
        }
    }
}
