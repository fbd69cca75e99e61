using Grid.Node.Time;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;

namespace Grid.Silo.Shards;

/// <summary>
/// Notifies a shard's primary of cluster changes: which silos are alive, awaited or joining, their standings, and whether a
/// majority is reachable.
/// </summary>
/// <remarks>Each activation has its own instance and uses it on its turns, except for <see cref="TryTick"/>.</remarks>
internal sealed class ClusterChanges(
    SiloMembership membership,
    PeerHeartbeat heartbeat,
    SiloFactsCache siloFacts,
    AwaitedSilos awaited,
    JoiningSilos joining,
    SiloRole role,
    GridSettings settings,
    TimeProvider time)
{
    private SiloMembership.View? _view;
    private bool _awaits;
    private long _lacksSinceMs;

    /// <summary>Canceled when this silo is stopping and its primaries must step down.</summary>
    public CancellationToken SiloEnds => role.Ended;

    /// <summary>Whether the membership has changed since the last tick.</summary>
    public bool HasNewView => !ReferenceEquals(membership.Current.Data, _view);

    /// <summary>Why this silo must not have primaries, or null if it may.</summary>
    public string? WhyInactive => membership.Current switch
    {
        var view when view.Active.Contains(membership.Local) => role.Fence,
        var view when view.Suspended.Contains(membership.Local) => "the silo is suspended",
        _ => "the silo is leaving the cluster",
    };

    /// <summary>Returns the time since which a majority of silos has responded, for a primary that a long call keeps from ticking.</summary>
    public long MajorityForBlocked(ShardPrimary primary)
    {
        long nowMs = time.NowMs;
        if (primary.Record.InSync.Length == 1)
            heartbeat.KeepMajority(nowMs);
        return heartbeat.MajorityAtMs(nowMs);
    }

    /// <summary>Starts a primary's term.</summary>
    public void Start(ShardPrimary primary, IPrimaryTurns turns)
    {
        _view = membership.Current.Data;
        _awaits = false;
        _lacksSinceMs = time.NowMs;
        UpdateAwaited(primary, turns);
        turns.Run(primary, Start, _view);
    }

    /// <summary>Delivers the changes and a tick.</summary>
    public void Tick(ShardPrimary primary, IPrimaryTurns turns)
    {
        // Read first: the primary must know that a silo is awaited before it learns that the silo is gone.
        SiloMembership.View view = membership.Current.Data;
        UpdateAwaited(primary, turns);
        if (!ReferenceEquals(view, _view))
        {
            _view = view;
            turns.Run(primary, ChangeView, view);
        }

        turns.Run(primary, static (primary, changes, now) => changes.TickNow(primary, now), this);
    }

    /// <summary>Delivers a tick, unless there are changes to deliver first. Call this under the copy's lock, on any thread.</summary>
    public bool TryTick(ShardPrimary primary, Instant now)
    {
        bool isUnchanged = !HasNewView && Awaits(primary, now.MonotonicMs) == _awaits;
        if (!isUnchanged || WhyInactive is not null)
            return false;
        TickNow(primary, now);
        return true;
    }

    /// <summary>Returns whether all in-sync copies are on leaving silos while other silos remain.</summary>
    public bool WouldBeLost(ShardPrimary primary)
    {
        IReadOnlyList<string> staying = siloFacts.Standings.Staying;
        return staying.Count > 0 && !primary.Record.InSync.Any(copy => staying.Contains(copy.Silo));
    }

    private void Start(ShardPrimary primary, SiloMembership.View view, Instant now)
    {
        primary.Targets.Standings = siloFacts.Standings;
        primary.Targets.MembershipVersion = view.Version.Value;
        primary.Start(view.Active, now);
    }

    private void ChangeView(ShardPrimary primary, SiloMembership.View view, Instant now)
    {
        primary.Targets.Standings = siloFacts.Standings;
        primary.Targets.MembershipVersion = view.Version.Value;
        primary.OnSilosChanged(view.Active, view.Suspended, now);
    }

    private void TickNow(ShardPrimary primary, Instant now)
    {
        primary.Targets.Standings = siloFacts.Standings;
        primary.AreReplicasUnread = siloFacts.AreReplicasUnread;
        primary.Targets.IsSiloJoining = joining.IsAny(_view!, now.MonotonicMs);
        if (primary.NeedsMajority(now))
            heartbeat.KeepMajority(now.MonotonicMs);
        primary.OnMajorityAnswered(heartbeat.MajorityAtMs(now.MonotonicMs), now);
        primary.Tick(now);
    }

    private bool Awaits(ShardPrimary primary, long nowMs)
    {
        if (primary.Record.InSync.Length > settings.Current.Replicas)
            _lacksSinceMs = nowMs;
        return awaited.IsAnyFor(_lacksSinceMs, nowMs);
    }

    /// <summary>Prevents the primary from replacing replicas whose silos are expected to return.</summary>
    private void UpdateAwaited(ShardPrimary primary, IPrimaryTurns turns)
    {
        bool awaits = Awaits(primary, time.NowMs);
        if (awaits == _awaits)
            return;
        _awaits = awaits;
        turns.Run(primary, static (primary, awaits, _) => primary.AwaitSilos(awaits), awaits);
    }
}
