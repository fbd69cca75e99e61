namespace Grid.Replication.Transactions;

/// <summary>A key on which transactions conflicted.</summary>
/// <param name="Keyspace">The keyspace's name.</param>
/// <param name="Key">The key, or its first <see cref="ConflictCounts.MaxKeyBytes"/> bytes.</param>
/// <param name="Conflicts">A lower bound on the number of conflicts.</param>
internal readonly record struct ConflictingKey(string Keyspace, byte[] Key, long Conflicts);

/// <summary>
/// Finds a shard's keys with the most conflicts in fixed memory, with the Space-Saving algorithm of Metwally, Agrawal and El Abbadi. A key
/// that has more than one in <see cref="Capacity"/> of a period's conflicts is always found. The current and the previous period count.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class ConflictCounts
{
    /// <summary>The number of keys that are tracked in a period.</summary>
    public const int Capacity = 16;

    /// <summary>Longer keys are counted by this prefix.</summary>
    public const int MaxKeyBytes = 256;

    public const long PeriodMs = 5 * 60_000;

    private List<Slot> _current = [];
    private List<Slot> _previous = [];
    private long _period;

    /// <summary>The number of conflicts on all keys since this instance was created.</summary>
    public long Total { get; private set; }

    /// <summary>Counts a conflict. <paramref name="nowMs"/> is the time on the silo's monotonic clock.</summary>
    public void Add(string keyspace, ReadOnlySpan<byte> key, long nowMs)
    {
        Advance(nowMs);
        Total++;
        key = key[..Math.Min(key.Length, MaxKeyBytes)];
        Slot? rarest = null;
        foreach (Slot slot in _current)
        {
            if (key.SequenceEqual(slot.Key) && slot.Keyspace == keyspace)
            {
                slot.Count++;
                return;
            }

            if (rarest is null || slot.Count < rarest.Count)
                rarest = slot;
        }

        if (_current.Count < Capacity)
            _current.Add(rarest = new Slot());
        (rarest!.Keyspace, rarest.Key, rarest.Inherited) = (keyspace, key.ToArray(), rarest.Count);
        rarest.Count++;
    }

    /// <summary>Returns the tracked keys, those with the most conflicts first.</summary>
    public ConflictingKey[] Top(long nowMs)
    {
        Advance(nowMs);
        return
        [
            .. _current.Concat(_previous)
                .GroupBy(static slot => (slot.Keyspace, Convert.ToHexString(slot.Key)))
                .Select(static same => new ConflictingKey(same.Key.Keyspace, same.First().Key, same.Sum(static one => one.Count - one.Inherited)))
                .OrderByDescending(static key => key.Conflicts),
        ];
    }

    private void Advance(long nowMs)
    {
        long period = nowMs / PeriodMs;
        if (period != _period)
            (_previous, _current, _period) = (period == _period + 1 ? _current : [], [], period);
    }

    private sealed class Slot
    {
        public string Keyspace { get; set; } = "";

        public byte[] Key { get; set; } = [];

        public long Count { get; set; }

        /// <summary>The part of <see cref="Count"/> that came from the keys that had this slot earlier.</summary>
        public long Inherited { get; set; }
    }
}
