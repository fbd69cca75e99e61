namespace Grid.Replication.Recovery;

/// <summary>Decides whether this silo reports another one as <i>in contact</i>: the cluster has not continued without it.</summary>
/// <remarks>Reads no clock. Not thread-safe.</remarks>
/// <param name="replicaTimeoutMs">The silence after which a primary continues without a replica.</param>
internal sealed class ContactCheck(long replicaTimeoutMs)
{
    /// <summary>The time in which a silo that has returned learns what it has missed.</summary>
    public const int CatchUpMs = 2000;

    private long _missedAtMs = long.MinValue / 2;
    private bool _wasSuspect;

    /// <summary>The time between two checks. Even with a late timer, a silo is out of contact before its replicas time out.</summary>
    public long PeriodMs { get; } = Math.Min(replicaTimeoutMs / 4, 750);

    /// <summary>Returns whether the silo is in contact. Call it once per period, and at each suspension.</summary>
    /// <param name="isWorking">Whether it is neither suspended nor dead.</param>
    /// <param name="silenceMs">How long it has left this silo's heartbeats unanswered.</param>
    /// <param name="isSuspect">Whether a third silo reports it as silent, as in a partial partition.</param>
    /// <param name="nowMs">The current monotonic time.</param>
    public bool Update(bool isWorking, long silenceMs, bool isSuspect, long nowMs)
    {
        if (!isWorking || silenceMs >= replicaTimeoutMs / 2 || (isSuspect && _wasSuspect))
            _missedAtMs = nowMs;
        _wasSuspect = isSuspect;
        return nowMs - _missedAtMs >= CatchUpMs;
    }
}
