using System.Runtime.CompilerServices;

namespace Grid.Storage.Eviction;

/// <summary>The tables that record the use of a keyspace's keys, for eviction and for idle timeouts.</summary>
/// <remarks>A mutable struct, which saves each operation a cache miss. Do not copy it.</remarks>
internal struct KeyActivity
{
    /// <summary>The record of key use, or null if the keyspace does not evict.</summary>
    public KeyUsageTracker? Uses { get; private set; }

    /// <summary>The record of idle time, or null if the keyspace has no idle timeout.</summary>
    public IdleTracker? Idle { get; private set; }

    public readonly long Bytes => (Uses?.Bytes ?? 0) + (Idle?.Bytes ?? 0);

    /// <summary>Starts or stops tracking key use, as <paramref name="policy"/> requires.</summary>
    public void TrackUses(EvictionPolicy policy, long entries, UseClock clock)
    {
        if (policy == EvictionPolicy.None)
            Uses = null;
        else if (Uses?.Policy != policy)
            Uses = new KeyUsageTracker(policy, entries, clock);
    }

    /// <summary>Starts tracking idle time, or stops if <paramref name="idleMs"/> is 0.</summary>
    public void TrackIdle(long idleMs, long entries)
    {
        if (idleMs == 0)
            Idle = null;
        else if (Idle?.IdleMs != idleMs)
            Idle = new IdleTracker(idleMs, entries);
    }

    /// <summary>Records a read. Does nothing if use is not tracked.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly void Touch(ulong hash)
    {
        Uses?.Touch(hash);
        Idle?.Touch(hash);
    }

    /// <summary>Shrinks the use tables, which are still sized for the peak entry count, after the keyspace is emptied.</summary>
    public void Reset(UseClock clock)
    {
        if (Uses is { } uses)
            Uses = new KeyUsageTracker(uses.Policy, entries: 0, clock);
        if (Idle is { } idle)
            Idle = new IdleTracker(idle.IdleMs, entries: 0);
    }
}
