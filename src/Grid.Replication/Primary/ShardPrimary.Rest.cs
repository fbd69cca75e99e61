using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>Detects an idle shard, which needs fewer ticks. This affects only latency, never correctness.</content>
public sealed partial class ShardPrimary
{
    private long _logEndAtTick;
    private bool _hasActivity = true;

    /// <summary>
    /// Whether the shard is idle, so that <see cref="Tick"/> is needed only every <see cref="Ticks.RestMs"/>. Check this after every event.
    /// </summary>
    internal bool Rests =>
        !_hasActivity
        && !_down
        && LogEnd == _logEndAtTick
        && Committed == LogEnd
        && RepliesWaiting == 0
        && _executor.Waiting.IsEmpty
        && Transactions.IsIdle && _handOver is null
        && !_clients.HasHoles
        && _term.Options.LeaseMs >= 4 * Ticks.RestMs
        && Ticks.LeavesRest(_term.Options.ReplicaTimeoutMs)
        && AreAllLevel();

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
