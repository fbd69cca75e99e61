using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Caches;

/// <summary>The session of one client that caches a shard's keys: its lease, and the invalidations that it has not acknowledged.</summary>
/// <param name="client">The client's ID.</param>
/// <param name="index">The holder's bit in the marks.</param>
/// <param name="session">Distinguishes this session from the client's earlier ones.</param>
/// <param name="name">The name of the client's process.</param>
internal sealed class CacheHolder(ulong client, int index, int session, string name)
{
    /// <summary>A holder with more invalidations drops all of its keys instead.</summary>
    public const int MaxInvalidations = 1024;

    /// <summary>Stands for no blocked offset.</summary>
    public const long NoOffset = long.MaxValue;

    private readonly List<Invalidation> _owed = [];
    private long _awaitedSequence;
    private long _awaitedMs;

    public ulong Client => client;

    public UInt128 Bit { get; } = UInt128.One << index;

    public int Session => session;

    public string Name => name;

    /// <summary>The holder's latest request. It names the keyspaces that the holder may cache.</summary>
    public required HolderRequest Request { get; set; }

    /// <summary>Whether <see cref="Request"/> has yet to be answered.</summary>
    public bool IsWaiting { get; set; }

    /// <summary>The end of the latest lease on the primary's clock.</summary>
    public long UntilMs { get; set; } = long.MinValue / 2;

    /// <summary>Whether the holder gets no further lease in this session.</summary>
    public bool IsRevoked { get; set; }

    /// <summary>The sequence number of the latest invalidation.</summary>
    public long Sequence { get; private set; }

    public int OwedCount => _owed.Count;

    /// <summary>Whether the holder's request must be answered at once.</summary>
    public bool HasNews => _owed.Count > 0 || IsRevoked;

    /// <summary>The slots of the unacknowledged invalidations.</summary>
    public ushort[] OwedSlots => _owed.Count == 0 ? [] : [.. _owed.Select(static owed => owed.Slot)];

    /// <inheritdoc cref="CacheLeaseGrant.Cleared"/>
    public long[] OwedClears => _owed.Count == 0 || _owed.Exists(static owed => owed is { Slot: CacheLease.AllSlots, Cleared: null })
        ? []
        : [.. _owed.Select(static owed => owed.Cleared).OfType<long>().Distinct()];

    /// <summary>Queues an invalidation. Every later lease carries it, so only the current one can delay its mutation (rule C3).</summary>
    /// <param name="slot">The slot, or <see cref="CacheLease.AllSlots"/>.</param>
    /// <param name="offset">The first mutation that must wait for it.</param>
    /// <param name="nowMs">The current time.</param>
    /// <param name="cleared">The seed of the only keyspace whose slots are invalidated, or null.</param>
    public void Invalidate(ushort slot, long offset, long nowMs, long? cleared)
    {
        if (_owed.Count == MaxInvalidations)
        {
            slot = CacheLease.AllSlots;
            cleared = null;
            offset = Math.Min(offset, FirstBlockedOffset(nowMs));
            _owed.Clear();
        }

        _owed.Add(new Invalidation(++Sequence, slot, offset, nowMs < UntilMs ? UntilMs : long.MinValue, cleared));
    }

    /// <summary>Removes the invalidations up to a sequence number. Returns whether there were any.</summary>
    public bool Acknowledge(long sequence)
    {
        int count = 0;
        while (count < _owed.Count && _owed[count].Sequence <= sequence)
            count++;
        _owed.RemoveRange(0, count);
        return count > 0;
    }

    /// <summary>Returns the first offset whose key the holder may still answer with an earlier value, or <see cref="NoOffset"/>.</summary>
    public long FirstBlockedOffset(long nowMs)
    {
        long first = NoOffset;
        foreach (Invalidation owed in _owed)
        {
            if (nowMs < owed.BlocksUntilMs)
                first = Math.Min(first, owed.Offset);
        }

        return first;
    }

    /// <summary>Returns whether the holder may still answer keys of a slot that has been invalidated.</summary>
    public bool Owes(ushort slot, long nowMs)
    {
        foreach (Invalidation owed in _owed)
        {
            if ((owed.Slot == slot || owed.Slot == CacheLease.AllSlots) && nowMs < owed.BlocksUntilMs)
                return true;
        }

        return false;
    }

    /// <summary>Adds the time of a tick to the wait for the oldest invalidation that has held up commits since the previous tick.</summary>
    /// <returns>The time since the first tick that has seen that invalidation, or null if there is none.</returns>
    public long? CountWait(long tickedAtMs, long elapsedMs)
    {
        foreach (Invalidation owed in _owed)
        {
            if (tickedAtMs >= owed.BlocksUntilMs)
                continue;
            _awaitedMs = owed.Sequence == _awaitedSequence ? _awaitedMs + elapsedMs : 0;
            _awaitedSequence = owed.Sequence;
            return _awaitedMs;
        }

        return null;
    }

    /// <param name="Sequence">Its number in the session.</param>
    /// <param name="Slot">The slot.</param>
    /// <param name="Offset">The mutation that must not commit before the acknowledgement.</param>
    /// <param name="BlocksUntilMs">The end of the last lease that was granted without it.</param>
    /// <param name="Cleared">The seed of the only keyspace that it affects, or null.</param>
    private readonly record struct Invalidation(long Sequence, ushort Slot, long Offset, long BlocksUntilMs, long? Cleared);
}
