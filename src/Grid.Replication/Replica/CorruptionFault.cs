using System.Globalization;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <summary>Counts a replica's consecutive corrupt payloads, and raises a fault after three. See <see cref="ShardReplica.IsFaulted"/>.</summary>
internal sealed class CorruptionFault(IReplicaOutput output)
{
    private const int MaxConsecutiveCorrupt = 3;

    private int _consecutiveCorrupt;
    private long _corruptAtMs;

    public bool IsActive { get; private set; }

    /// <summary>The error in the latest corrupt payload. Empty unless the fault is active.</summary>
    public string Details { get; private set; } = "";

    /// <summary>Resets the count after a good payload or a period on a stable link.</summary>
    public void ResetCount() => _consecutiveCorrupt = 0;

    public void CountCorrupt(string details, Instant now)
    {
        _consecutiveCorrupt++;
        _corruptAtMs = now.MonotonicMs;
        if (!IsActive && _consecutiveCorrupt < MaxConsecutiveCorrupt)
            return;
        Details = details;
        if (IsActive)
            return;
        IsActive = true;
        output.Report(ReplicaEvent.Faulted, details);
    }

    /// <summary>Clears the fault if no payload was corrupt for <paramref name="faultedMs"/>. Call this while the link is stable.</summary>
    public bool TryExpire(long faultedMs, Instant now)
    {
        if (!IsActive || now.MonotonicMs - _corruptAtMs < faultedMs)
            return false;
        Clear(string.Create(CultureInfo.InvariantCulture, $"no payload was corrupt for {faultedMs / 1000.0:0.#} s"));
        return true;
    }

    public void Clear(string why)
    {
        if (!IsActive)
            return;
        IsActive = false;
        Details = "";
        ResetCount();
        output.Report(ReplicaEvent.FaultEnded, why);
    }
}
