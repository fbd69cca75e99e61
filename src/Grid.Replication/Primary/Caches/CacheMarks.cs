using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Caches;

/// <summary>Records for each slot which holders may have its keys, and how often they are written. Its size is fixed.</summary>
internal sealed class CacheMarks
{
    public const int MaxHolders = 128;
    public const int Bytes = CacheLease.Slots * ((MaxHolders / 8) + sizeof(long));

    /// <summary>The number of writes in quick succession that a slot can have and still be marked.</summary>
    private const int MaxBurst = 2;

    /// <summary>A slot is marked again after at most this many write intervals without a write.</summary>
    private const int MaxCoolDown = 3;

    private readonly UInt128[] _holders = new UInt128[CacheLease.Slots];

    /// <summary>A leaky bucket: each write moves the time one interval ahead.</summary>
    private readonly long[] _busyUntilMs = new long[CacheLease.Slots];

    /// <summary>Marks a slot for a holder, unless the slot is written more often than once in an interval.</summary>
    public bool TryMark(ushort slot, UInt128 holder, int intervalMs, long nowMs)
    {
        if (_busyUntilMs[slot] - nowMs > (long)MaxBurst * intervalMs)
            return false;
        _holders[slot] |= holder;
        return true;
    }

    /// <summary>Counts a write, and removes and returns the marks of its slot.</summary>
    public UInt128 TakeForWrite(ushort slot, int intervalMs, long nowMs)
    {
        long maxMs = nowMs + ((long)(MaxBurst + MaxCoolDown) * intervalMs);
        _busyUntilMs[slot] = Math.Min(Math.Max(_busyUntilMs[slot], nowMs) + intervalMs, maxMs);
        UInt128 holders = _holders[slot];
        _holders[slot] = 0;
        return holders;
    }

    /// <summary>Removes and returns the marks of a slot, which gets no new ones until a time.</summary>
    public UInt128 TakeUntil(ushort slot, int intervalMs, long untilMs)
    {
        _busyUntilMs[slot] = Math.Max(_busyUntilMs[slot], untilMs + ((long)MaxBurst * intervalMs));
        UInt128 holders = _holders[slot];
        _holders[slot] = 0;
        return holders;
    }

    public void RemoveHolder(UInt128 holder)
    {
        foreach (ref UInt128 holders in _holders.AsSpan())
            holders &= ~holder;
    }
}
