using System.Collections.Concurrent;
using Grid.Node.Time;
using Grid.Replication.Suspension;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Membership.Peers;

/// <summary>
/// Decides whether this silo may help to suspend an unresponsive silo, and whether it may vote it dead. With timeouts alone, silos on an
/// overloaded machine would suspect each other in turn: starved silos neither send nor receive responses in time, and every failover adds
/// load.
/// </summary>
/// <remarks>
/// Thread-safe. Bounded by the number of joined silos. <see cref="LiveVoteFilter"/> consults this class before it writes any vote,
/// including those of Orleans' probes.
/// </remarks>
internal sealed partial class Suspicions(
    SiloMembership membership,
    PeerHeartbeat heartbeat,
    SiloFactsCache siloFacts,
    SiloStalls stalls,
    HeartbeatTimes table,
    SilenceLimits limits,
    IOptions<GridOptions> options,
    ILogger<Suspicions> logger,
    TimeProvider time) : SiloLoop
{
    /// <summary>How long a read of the suspensions justifies a vote, in addition to the time between two reads.</summary>
    private const int SuspensionsMaxAgeMs = 1000;

    private readonly ConcurrentDictionary<string, long> _joinedSinceMs = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _gone = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _exited = new(StringComparer.Ordinal);
    private readonly QuorumClock _quorum = new();
    private long _suspensionsReadAtMs = long.MinValue / 2;
    private bool _hasJoined;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The time since this silo last read the suspensions, which it does while any silo is silent.</summary>
    public long SuspensionsAgeMs => time.NowMs - Volatile.Read(ref _suspensionsReadAtMs);

    /// <inheritdoc cref="DeathCase.QuorumMs"/>
    public long QuorumMs => _quorum.ElapsedMs(time.NowMs);

    /// <summary>Records that a silo is known to be gone, so that no grace period applies.</summary>
    public void OnGone(string silo) => _gone[silo] = true;

    /// <summary>Records proof that a silo's process has exited.</summary>
    public void OnExited(string silo) => _exited[silo] = true;

    /// <summary>Records a successful read of the metadata store. A silo that awaits another one's death must read it regularly.</summary>
    public void OnStoreRead() => _quorum.OnRead(time.NowMs);

    /// <summary>Records that the membership view has the suspensions that were stored at the given time, or later ones.</summary>
    public void OnSuspensionsRead(long atMs)
    {
        Volatile.Write(ref _suspensionsReadAtMs, atMs);
        OnStoreRead();
    }

    /// <summary>Returns whether this silo confirms that another silo should be suspended.</summary>
    /// <param name="silo">The other silo.</param>
    /// <param name="version">The version of the suspensions that the decision would replace.</param>
    /// <remarks>The grace after a stall is for an overloaded cluster. A demoted silo is known to be worse than the others.</remarks>
    public bool IsWitness(string silo, long version) =>
        membership.Current.Suspensions.Version == version
        && heartbeat.SilenceMs(silo) >= limits.SuspendMs
        && WhyExempt(silo, hasStallGrace: siloFacts.Standings[silo].HoldsUpCommits) is null;

    /// <summary>Returns the silos for which this silo is a witness.</summary>
    public string[] FindSilent(IEnumerable<string> silos, long version) => [.. silos.Where(silo => IsWitness(silo, version))];

    /// <summary>Returns whether this silo may write a vote against another silo, and logs the reason if not.</summary>
    public bool MayDeclareDead(string silo)
    {
        if (WhyNotDead(silo) is not { } objection)
            return true;
        LogExempt(silo, objection);
        return false;
    }

    /// <summary>Returns the reason not to vote another silo dead, or null if there is none.</summary>
    public string? WhyNotDead(string silo)
    {
        SiloMembership.View view = membership.Current;
        if (!view.Joined.Contains(silo) || _gone.ContainsKey(silo))
            return null;
        DeathCase evidence = new() { TableSilenceMs = TableSilenceMs(silo), QuorumMs = QuorumMs, HasExited = _exited.ContainsKey(silo) };
        if (!Volatile.Read(ref _hasJoined))
        {
            // Without facts about the other silo, assume that it is debugged if this one is: developers debug all silos together.
            bool hasOtherVoters = view.Joined.Any(other =>
                other != silo && other != membership.Local && TableSilenceMs(other) < limits.StaleMs);
            return WhyExempt(new Silence { InTableMs = evidence.TableSilenceMs }, options.Value)
                ?? (evidence with { IsDebugged = siloFacts.Own.IsDebugged }).JoinerObjection(limits, hasOtherVoters);
        }

        bool isReadFresh = SuspensionsAgeMs < heartbeat.Period.TotalMilliseconds + SuspensionsMaxAgeMs;
        evidence = evidence with
        {
            SilenceMs = heartbeat.SilenceMs(silo),
            IsDebugged = siloFacts.Of(silo).IsDebugged,
            IsSuspendedByQuorum = isReadFresh && view.Suspensions.AllowsDeathVote(membership.Local, silo),
        };
        return evidence.MemberObjection(limits) ?? WhyExempt(silo, hasStallGrace: true);
    }

    /// <summary>Returns the reason not to act on a silo's silence yet, or null if there is none.</summary>
    internal static string? WhyExempt(Silence silence, GridOptions settings)
    {
        // A joining silo has sent no heartbeats yet but must reach every active silo. It must be able to vote against silos that did not
        // return after a full stop, or no silo could ever join.
        if (silence.InTableMs is { } inTableMs)
            return inTableMs < settings.JoinGraceMs ? $"its last heartbeat was {inTableMs} ms ago, and this silo has not joined yet" : null;
        int stallMs = settings.ProbeTimeoutMs / 2;
        if (silence.OwnStallMs >= stallMs)
            return $"this silo itself stalled for {silence.OwnStallMs} ms";
        if (silence.ActiveForMs < settings.JoinGraceMs)
            return $"it has been active for only {silence.ActiveForMs} ms";
        long timeoutMs = silence.StallMs < stallMs ? 0 : Math.Min(3 * silence.StallMs, settings.StallGraceMs);
        return silence.SilentForMs < timeoutMs ? $"it recently reported a stall of {silence.StallMs} ms and has been unresponsive for {silence.SilentForMs} ms" : null;
    }

    protected override async Task RunAsync(CancellationToken stopping)
    {
        // Silos that are already active get no join grace period here. The silos that saw them join grant it.
        long sinceMs = long.MinValue / 2;
        Volatile.Write(ref _hasJoined, true);
        await foreach (ClusterMembershipSnapshot _ in membership.Updates.WithCancellation(stopping).ConfigureAwait(false))
        {
            SiloMembership.View view = membership.Current;
            foreach (string silo in view.Joined)
                _joinedSinceMs.TryAdd(silo, sinceMs);
            foreach (string left in _joinedSinceMs.Keys.Except(view.Joined))
                _joinedSinceMs.TryRemove(left, out long _);
            foreach (string left in _exited.Keys.Except(view.Joined))
                _exited.TryRemove(left, out bool _);
            foreach (string left in _gone.Keys.Except(view.Alive))
                _gone.TryRemove(left, out bool _);
            sinceMs = time.NowMs;
        }
    }

    private long TableSilenceMs(string silo) => (long)table.SilenceOf(SiloAddress.FromParsableString(silo)).TotalMilliseconds;

    /// <summary>A silo that cannot be reached at all is not merely slow, so it has no excuse.</summary>
    private string? WhyExempt(string silo, bool hasStallGrace)
    {
        PeerHeartbeat.Contact contact = heartbeat.LastOf(silo);
        if (contact.WasRefused)
            return null;
        long nowMs = time.NowMs;

        // A witness may not have contacted the silo for a long time before it became a suspect.
        long watchedMs = heartbeat.SilenceMs(silo) + (long)heartbeat.Period.TotalMilliseconds;
        Silence silence = new(
            OwnStallMs: (long)stalls.Longest(TimeSpan.FromMilliseconds(limits.SuspendMs)).TotalMilliseconds,
            ActiveForMs: nowMs - _joinedSinceMs.GetValueOrDefault(silo, nowMs),
            StallMs: hasStallGrace ? siloFacts.Of(silo).StallMs : 0,
            SilentForMs: Math.Min(nowMs - contact.AnsweredAtMs, watchedMs));
        return WhyExempt(silence, options.Value);
    }

    [LoggerMessage(EventId = 2115, Level = LogLevel.Information,
        Message = "Silo {Silo} is not responding, but this silo is not voting it dead yet: {Excuse}")]
    private partial void LogExempt(string silo, string excuse);

    /// <summary>The facts about an unresponsive silo, in milliseconds.</summary>
    /// <param name="OwnStallMs">The longest stall of this silo while it waited for responses.</param>
    /// <param name="ActiveForMs">How long the other silo has been active.</param>
    /// <param name="StallMs">The longest recent stall that the other silo reported.</param>
    /// <param name="SilentForMs">The time since the last answered heartbeat was sent.</param>
    /// <param name="InTableMs">The time since its last heartbeat in the membership table, if this silo has not joined yet; otherwise
    /// null.</param>
    internal readonly record struct Silence(long OwnStallMs, long ActiveForMs, long StallMs, long SilentForMs, long? InTableMs = null);
}
