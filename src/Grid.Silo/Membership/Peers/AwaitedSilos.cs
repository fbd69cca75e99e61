using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Tracks silos that have left and are expected to return with copies on their disks. Shards delay replacing those copies, because that
/// would transfer all their data twice: once now and again when the silo returns.
/// </summary>
/// <remarks>Thread-safe. Bounded by the number of silos that were alive within <see cref="GridOptions.NodeLeftDelayMs"/>.</remarks>
internal sealed partial class AwaitedSilos(SiloMembership membership, GridSettings settings, ILogger<AwaitedSilos> logger)
{
    /// <summary>How long a returning silo has to report its copies, in milliseconds.</summary>
    private const int AnswerMs = 10_000;

    private const int PollPeriodMs = 100;

    /// <summary>The allowed clock skew between silos.</summary>
    private static readonly TimeSpan ClocksApart = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly HashSet<string> _withCopies = new(StringComparer.Ordinal);
    private readonly HashSet<string> _withoutCopies = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _offered = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _offersSinceMs = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Absence> _away = new(StringComparer.Ordinal);
    private readonly SuspendedCopies _suspended = new();
    private SiloMembership.View? _seen;
    private long _polledAtMs = long.MinValue / 2;
    private bool _isAny;
    private bool _hasNews;

    /// <summary>Records the facts that a silo reported.</summary>
    public void Note(in SiloFacts facts)
    {
        lock (_lock)
        {
            _hasNews = true;
            _offered[facts.Silo] = facts.Offered;
            if (facts.Returns)
                _withoutCopies.Remove(facts.Silo);
            else
                _withoutCopies.Add(facts.Silo);

            // A leaving silo still responds while it is already awaited.
            if (facts.Returns && !_away.ContainsKey(facts.Silo))
                _withCopies.Add(facts.Silo);
            else
                _withCopies.Remove(facts.Silo);
        }
    }

    /// <summary>
    /// Expects the other silos to return too, after this silo has restored copies from disk and the whole cluster may be restarting. Live
    /// silos report their own copies.
    /// </summary>
    /// <param name="table">Provides the times when silos were declared dead, or null if unknown. A silo whose delay expired before this
    /// silo stopped is not awaited again, because its copies have been replaced.</param>
    /// <param name="lastHere">The wall-clock time when this silo was last running before this start, or null if unknown.</param>
    public void ExpectOthers(MembershipTableData? table, DateTime? lastHere)
    {
        SiloAddress own = SiloAddress.FromParsableString(membership.Local);
        DateTime? awaitedSince = lastHere - TimeSpan.FromMilliseconds(settings.Current.NodeLeftDelayMs) - ClocksApart;
        HashSet<SiloAddress> notAwaited =
        [
            .. (table?.Members ?? []).Select(static row => row.Item1)
                .Where(row => DiedAt(row) < awaitedSince || DatalessRow.IsMarked(row))
                .Select(static row => row.SiloAddress),
        ];
        lock (_lock)
        {
            // Consider only the newest silo at each address.
            foreach (IGrouping<System.Net.IPEndPoint, ClusterMember> there in membership.Current.Data.Members.GroupBy(static member => member.SiloAddress.Endpoint).Where(there => !there.Key.Equals(own.Endpoint)))
            {
                SiloAddress newest = there.MaxBy(static member => member.SiloAddress.Generation)!.SiloAddress;
                if (notAwaited.Contains(newest))
                    continue;
                string last = newest.ToParsableString();
                _withCopies.Add(last);
                _offered.TryAdd(last, 1);
            }

            _seen = null;
        }
    }

    /// <summary>
    /// Returns whether a shard should delay replacing its missing copies. Delays of successive silos do not accumulate: a shard waits for
    /// one silo's absence, plus the time that its copies need to attach to their primaries.
    /// </summary>
    /// <param name="lacksSinceMs">The time since which the shard has had too few in-sync copies.</param>
    /// <param name="nowMs">The current time.</param>
    public bool IsAnyFor(long lacksSinceMs, long nowMs)
    {
        GridOptions options = settings.Current;
        lock (_lock)
        {
            Update(nowMs);
            return (_isAny && nowMs - lacksSinceMs < 2L * options.NodeLeftDelayMs)
                || (_suspended.AreAwaited(nowMs) && nowMs - lacksSinceMs < 2L * options.MaxPauseMs);
        }
    }

    /// <summary>Returns whether any silo is awaited.</summary>
    public bool IsAny(long nowMs)
    {
        lock (_lock)
        {
            Update(nowMs);
            return _isAny || _suspended.AreAwaited(nowMs);
        }
    }

    private void Update(long nowMs)
    {
        SiloMembership.View view = membership.Current.Data;
        bool mayChange = _hasNews || _isAny || view.Suspended.Count > 0 || _suspended.AreAwaited(nowMs);
        if (!ReferenceEquals(view, _seen) || (mayChange && nowMs - _polledAtMs >= PollPeriodMs))
            Poll(view, nowMs);
    }

    private void Poll(SiloMembership.View view, long nowMs)
    {
        _seen = view;
        _polledAtMs = nowMs;
        _hasNews = false;
        _suspended.Update(view, settings.Current, nowMs);

        // The delay starts when the silo is no longer active, because its replicas leave the in-sync sets then.
        foreach (string silo in _withCopies.Except(view.Joined).ToArray())
            Miss(silo, nowMs);
        foreach (string silo in _offered.Keys.Except(view.Alive).ToArray())
        {
            _offered.Remove(silo);
            _offersSinceMs.Remove(silo);
            _withoutCopies.Remove(silo);
        }

        foreach (Absence absence in _away.Values.Where(absence => IsOver(absence, view, nowMs)).ToArray())
            _away.Remove(absence.Silo);
        _isAny = _away.Count > 0 || _offered.Any(silo => silo.Value > 0 && Offers(silo.Key, nowMs));
    }

    /// <summary>Returns the time of the last vote against a dead silo, or null if the silo is not dead or has no votes.</summary>
    private static DateTime? DiedAt(MembershipEntry row) =>
        row is { Status: SiloStatus.Dead, SuspectTimes: { Count: > 0 } words } ? words.Max(static word => word.Item2) : null;

    /// <summary>Returns whether a silo's restored copies still have time to attach to their primaries.</summary>
    private bool Offers(string silo, long nowMs)
    {
        _offersSinceMs.TryAdd(silo, nowMs);
        return nowMs - _offersSinceMs[silo] < settings.Current.NodeLeftDelayMs;
    }

    private void Miss(string silo, long nowMs)
    {
        _withCopies.Remove(silo);
        if (settings.Current.NodeLeftDelayMs == 0)
            return;
        _away[silo] = new Absence(silo, nowMs);
        LogWaits(silo, settings.Current.NodeLeftDelayMs / 1000);
    }

    private bool IsOver(Absence absence, SiloMembership.View view, long nowMs)
    {
        // Also match by name, because a Kubernetes pod returns with a different address.
        SiloAddress gone = SiloAddress.FromParsableString(absence.Silo);
        string? name = view.Members.FirstOrDefault(member => member.SiloAddress.Equals(gone))?.Name;
        if (view.Members.FirstOrDefault(member => member.Status == SiloStatus.Active && (member.SiloAddress.Endpoint.Equals(gone.Endpoint) || (!string.IsNullOrEmpty(name) && member.Name == name))) is { } back)
        {
            // The silo can leave again before the next poll, so expect it to return unless it has reported otherwise.
            string returned = back.SiloAddress.ToParsableString();
            if (!_withoutCopies.Contains(returned))
                _withCopies.Add(returned);

            // Once the silo has reported its restored copies, they determine the remaining wait.
            absence.BackSinceMs ??= nowMs;
            return _offered.ContainsKey(returned) || nowMs - absence.BackSinceMs >= AnswerMs;
        }

        if (nowMs - absence.SinceMs < settings.Current.NodeLeftDelayMs)
            return false;
        LogWaitsNoMore(absence.Silo);
        return true;
    }

    private sealed record Absence(string Silo, long SinceMs)
    {
        public long? BackSinceMs { get; set; }
    }

    [LoggerMessage(EventId = 2102, Level = LogLevel.Information,
        Message = "Silo {Silo} left with its copies on disk; they will not be replaced for {Seconds} s unless too few copies remain (Grid:NodeLeftDelayMs)")]
    private partial void LogWaits(string silo, int seconds);

    [LoggerMessage(EventId = 2103, Level = LogLevel.Warning,
        Message = "Silo {Silo} did not return in time; replacing its copies on other silos")]
    private partial void LogWaitsNoMore(string silo);
}
