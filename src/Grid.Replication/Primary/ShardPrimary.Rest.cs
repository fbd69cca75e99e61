using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Detects an idle shard, which needs fewer ticks. This affects only latency, never correctness.</content>
public sealed partial class ShardPrimary
{
    private long _logEndAtTick;
    private long _appendedAtTick;
    private bool _hasActivity = true;

    /// <summary>
    /// Whether the shard is idle, so that <see cref="Tick"/> is needed only every <see cref="Ticks.RestMs"/>. Check this after every event.
    /// </summary>
    internal bool Rests =>
        LogEnd == _logEndAtTick && Committed == LogEnd && RepliesWaiting == 0 && HasOnlyPlainWrites && Transactions.IsIdle && AreAllLevel();

    /// <summary>Whether nothing but ordinary replication is in progress, and the settings allow infrequent ticks.</summary>
    private bool HasOnlyPlainWrites =>
        !_hasActivity
        && !_down
        && _executor.Waiting.IsEmpty
        && _handOver is null
        && !_clients.HasHoles
        && !Stores.IsBusy
        && _term.Options.LeaseMs >= 4 * Ticks.RestMs
        && Ticks.LeavesRest(_term.Options.ReplicaTimeoutMs);

    /// <summary>
    /// Takes the place of a <see cref="Tick"/> if the shard has only replicated a few writes since the last one. It then needs the timed
    /// work no more often than an idle shard, except that its replicas must learn of the last commit, and that transactions
    /// have timers.
    /// </summary>
    /// <returns>False if the caller must call <see cref="Tick"/>.</returns>
    internal bool TryTickLightly(Instant now)
    {
        bool isTickDue = now.MonotonicMs - _tickedAtMs >= Ticks.RestMs - (Ticks.EveryMs / 2)
            || _copy.Log.AppendedBytes - _appendedAtTick >= Ticks.MaxRestingBytes
            || _inSync.IsLeaseDue(now);
        if (isTickDue || !IsSteady || !HasOnlyPlainWrites || !_replies.AwaitOnlyCommits || !AreAllInSync())
            return false;
        _copy.Store.Memory.UseClock.AdvanceTo(now.UnixMs);
        TickTransactions(now);
        _sender.SendLastCommit(now);
        _logEndAtTick = LogEnd;
        return true;
    }

    /// <summary>Returns whether the shard has all its replicas, and no others.</summary>
    private bool AreAllInSync()
    {
        int online = 0;
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase != LinkPhase.Online)
                return false;
            online++;
        }

        return online == _inSync.Required.Length && online == _term.Options.Replicas;
    }

    /// <summary>Returns whether every linked replica is online and has been sent the committed offset.</summary>
    private bool AreAllLevel()
    {
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase != LinkPhase.Online || link.CommittedSent < Committed)
                return false;
        }

        return true;
    }
}
