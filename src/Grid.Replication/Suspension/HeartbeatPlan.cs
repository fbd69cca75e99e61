using System.IO.Hashing;
using System.Text;

namespace Grid.Replication.Suspension;

/// <summary>Decides which silos receive a silo's heartbeats. A healthy, idle silo sends them only to a few neighbors.</summary>
/// <remarks>
/// <para>
/// The rules that need a quorum or a majority do not change with the size of the cluster; only their evidence is collected on demand. A
/// silo that finds another one silent reports it as a suspect. All silos then send heartbeats to the suspect, so that they can be
/// witnesses, and the reporter sends them to all silos, because others may have failed too.
/// </para>
/// <para>Thread-safe. Bounded by the number of joined silos.</para>
/// </remarks>
/// <param name="own">This silo.</param>
/// <param name="silence">Receives the rounds. The caller records the responses in it.</param>
internal sealed class HeartbeatPlan(string own, SilenceClock silence)
{
    /// <summary>The number of silos that always receive heartbeats.</summary>
    public const int NeighborCount = 4;

    /// <summary>The number of silos that keep watching a suspended silo, so that enough of them can vote it dead.</summary>
    public const int DeathVoterCount = 2 * Suspensions.MaxWitnesses;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, (string[] Suspects, long AtMs)> _reports = [];
    private IReadOnlyList<string>? _active;
    private HashSet<string> _working = [];
    private HashSet<string> _receivers = [];
    private string[] _neighbors = [];
    private string[] _suspects = [];
    private long _needsAllUntilMs = long.MinValue;

    /// <summary>Whether the last round found nothing unusual. Its receivers then stay the same until a round does.</summary>
    private bool _wasQuiet;

    /// <summary>The silos that this silo reports as silent, sorted. The same instance is returned until they change.</summary>
    public string[] Suspects => Volatile.Read(ref _suspects);

    /// <summary>The silos that other silos report as slow. They receive heartbeats, so that this silo can be a witness.</summary>
    public string[] SlowSilos
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = [];

    /// <summary>
    /// Returns a silo's successors on several rings, each in another pseudorandom order. Every silo therefore has a watcher, each side of
    /// any partition watches a silo on the other side, and a membership change replaces few neighbors.
    /// </summary>
    public static string[] NeighborsOf(string silo, IReadOnlyList<string> active)
    {
        List<string> candidates = [.. active.Where(other => other != silo)];
        List<string> neighbors = [];
        for (int ring = 0; ring < NeighborCount && candidates.Count > 0; ring++)
        {
            ulong position = PositionOf(silo, ring);
            string successor = candidates.MinBy(other => unchecked(PositionOf(other, ring) - position))!;
            candidates.Remove(successor);
            neighbors.Add(successor);
        }

        return [.. neighbors];
    }

    /// <summary>Records another silo's suspects.</summary>
    public void OnReport(string reporter, string[] suspects, long nowMs)
    {
        lock (_lock)
        {
            if (suspects.Length == 0)
                _reports.Remove(reporter);
            else
                _reports[reporter] = (suspects, nowMs);
        }
    }

    /// <summary>Makes all silos receivers until the given time.</summary>
    /// <returns>True if they were not receivers for this reason already.</returns>
    public bool IncludeAll(long untilMs, long nowMs)
    {
        lock (_lock)
        {
            bool isNew = nowMs >= _needsAllUntilMs;
            _needsAllUntilMs = Math.Max(_needsAllUntilMs, untilMs);
            return isNew;
        }
    }

    /// <summary>Returns whether a silo was a receiver of the last round.</summary>
    public bool IsWatched(string silo)
    {
        lock (_lock)
            return _receivers.Contains(silo);
    }

    /// <summary>Begins a round and returns its receivers.</summary>
    /// <param name="joined">The members, including the suspended ones.</param>
    /// <param name="active">The members that are not suspended, sorted. Pass the same instance until they change.</param>
    /// <param name="suspendMs">The silence after which a silo is suspended.</param>
    /// <param name="periodMs">The time until the next round.</param>
    /// <param name="nowMs">The current monotonic time.</param>
    public string[] BeginRound(IReadOnlyList<string> joined, IReadOnlyList<string> active, long suspendMs, long periodMs, long nowMs)
    {
        lock (_lock)
        {
            bool isQuiet = ReferenceEquals(active, _active) && joined.Count == active.Count && !HasTrouble(nowMs);
            if (isQuiet && _wasQuiet)
                silence.OnRound(_receivers, periodMs, nowMs);
            else
                PlanRound(joined, active, suspendMs, periodMs, nowMs);
            _wasQuiet = isQuiet;
            return [.. _receivers];
        }
    }

    private static ulong PositionOf(string silo, int ring) => XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(silo), ring);

    private bool HasTrouble(long nowMs) =>
        nowMs < _needsAllUntilMs || _reports.Count > 0 || SlowSilos.Length > 0 || silence.LongestMs(nowMs) > 0;

    private void PlanRound(IReadOnlyList<string> joined, IReadOnlyList<string> active, long suspendMs, long periodMs, long nowMs)
    {
        if (!ReferenceEquals(active, _active))
            OnSilosChanged(joined, active);
        long suspectMs = suspendMs / 3;
        Dictionary<string, long> reportedAtMs = FindReported();
        UpdateSuspects(reportedAtMs, suspectMs, nowMs);
        HashSet<string> previous = _receivers;
        _receivers = ChooseReceivers(joined, active, reportedAtMs.Keys, nowMs);
        silence.OnRound(_receivers, periodMs, nowMs);

        // A witness starts late, which must not delay the failover. It still observes at least half of the silence itself.
        foreach ((string suspect, long atMs) in reportedAtMs.Where(report => !previous.Contains(report.Key)))
            silence.Extend(suspect, Math.Min(suspectMs + nowMs - atMs, suspendMs / 2));
    }

    private void OnSilosChanged(IReadOnlyList<string> joined, IReadOnlyList<string> active)
    {
        if (_active is null || !active.SequenceEqual(_active))
        {
            _working = [.. active];
            _neighbors = NeighborsOf(own, active);
        }

        _active = active;
        foreach (string left in _reports.Keys.Except(joined).ToArray())
            _reports.Remove(left);
    }

    /// <summary>Returns the working silos that other working silos suspect, with the time of the earliest report.</summary>
    private Dictionary<string, long> FindReported()
    {
        Dictionary<string, long> reportedAtMs = [];
        foreach ((_, (string[] suspects, long atMs)) in _reports.Where(report => _working.Contains(report.Key)))
        {
            foreach (string suspect in suspects.Where(suspect => suspect != own && _working.Contains(suspect)))
                reportedAtMs[suspect] = Math.Min(atMs, reportedAtMs.GetValueOrDefault(suspect, atMs));
        }

        return reportedAtMs;
    }

    /// <summary>A witness does not repeat a report, or one slow silo would make every silo contact all others.</summary>
    private void UpdateSuspects(Dictionary<string, long> reportedAtMs, long suspectMs, long nowMs)
    {
        string[] suspects =
        [
            .. _receivers
                .Where(silo => _working.Contains(silo) && silence.SilenceMs(silo, nowMs) >= suspectMs)
                .Where(silo => !reportedAtMs.ContainsKey(silo) || _neighbors.Contains(silo) || _suspects.Contains(silo))
                .Order(StringComparer.Ordinal),
        ];
        if (!suspects.SequenceEqual(_suspects))
            Volatile.Write(ref _suspects, suspects);
    }

    private HashSet<string> ChooseReceivers(
        IReadOnlyList<string> joined, IReadOnlyList<string> active, IEnumerable<string> reported, long nowMs)
    {
        // A suspended silo resumes only when every working silo responds to it.
        bool needsAll = nowMs < _needsAllUntilMs || _suspects.Length > 0 || !_working.Contains(own);
        if (needsAll)
            return [.. joined.Where(silo => silo != own)];
        IEnumerable<string> unanswered = _receivers.Where(silo => _working.Contains(silo) && silence.IsUnanswered(silo));
        HashSet<string> receivers = [.. _neighbors, .. reported, .. unanswered];
        foreach (string slow in SlowSilos)
        {
            if (slow != own && _working.Contains(slow))
                receivers.Add(slow);
        }

        if (joined.Count > active.Count && active.Take(DeathVoterCount).Contains(own))
            receivers.UnionWith(joined.Where(silo => !_working.Contains(silo)));
        return receivers;
    }
}
