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

    /// <summary>The offset of an invalidation that no mutation waits for.</summary>
    public const long NoOffset = long.MaxValue;

    private readonly List<Invalidation> _owed = [];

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

    /// <summary>Queues an invalidation. Every later lease carries it, so only the current one can delay its mutation (rule C3).</summary>
    /// <param name="slot">The slot, or <see cref="CacheLease.AllSlots"/>.</param>
    /// <param name="offset">The mutation, or <see cref="NoOffset"/>.</param>
    /// <param name="nowMs">The current time.</param>
    public void Invalidate(ushort slot, long offset, long nowMs)
    {
        if (_owed.Count == MaxInvalidations)
        {
            slot = CacheLease.AllSlots;
            offset = Math.Min(offset, FirstBlockedOffset(nowMs));
            nowMs = BlockingSinceMs(nowMs) ?? nowMs;
            _owed.Clear();
        }

        _owed.Add(new Invalidation(++Sequence, slot, offset, nowMs, UntilMs));
    }

    public void Acknowledge(long sequence)
    {
        int count = 0;
        while (count < _owed.Count && _owed[count].Sequence <= sequence)
            count++;
        _owed.RemoveRange(0, count);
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

    /// <summary>Returns whether the holder may still answer keys that it was told to drop all at once.</summary>
    public bool OwesClear(long nowMs)
    {
        foreach (Invalidation owed in _owed)
        {
            if (owed.Slot == CacheLease.AllSlots && nowMs < owed.BlocksUntilMs)
                return true;
        }

        return false;
    }

    /// <summary>Returns when the oldest invalidation was queued that was still holding up others at a time, or null.</summary>
    public long? BlockingSinceMs(long atMs)
    {
        foreach (Invalidation owed in _owed)
        {
            if (Math.Max(atMs, owed.QueuedAtMs) < owed.BlocksUntilMs)
                return owed.QueuedAtMs;
        }

        return null;
    }

    /// <param name="Sequence">Its number in the session.</param>
    /// <param name="Slot">The slot.</param>
    /// <param name="Offset">The mutation that must not commit before the acknowledgement.</param>
    /// <param name="QueuedAtMs">When it was queued.</param>
    /// <param name="BlocksUntilMs">The end of the last lease that was granted without it.</param>
    private readonly record struct Invalidation(long Sequence, ushort Slot, long Offset, long QueuedAtMs, long BlocksUntilMs);
}
