using System.Runtime.InteropServices;

namespace Grid.Replication.HotKeys;

/// <summary>A key that <see cref="FrequentKeys"/> tracks.</summary>
/// <param name="Keyspace">The keyspace's name.</param>
/// <param name="Key">The key, or its first <see cref="FrequentKeys.MaxKeyBytes"/> bytes.</param>
/// <param name="Count">A lower bound on the number of its occurrences.</param>
internal readonly record struct CountedKey(string Keyspace, byte[] Key, long Count);

/// <summary>
/// Finds the most frequent keys in fixed memory, with the Space-Saving algorithm of Metwally, Agrawal and El Abbadi. A key that has more
/// than one in <see cref="Capacity"/> of a period's occurrences is always found. The current and the previous period count.
/// </summary>
/// <remarks>Not thread-safe. Times are on the silo's monotonic clock, and one that is slightly late counts for the current period.</remarks>
internal sealed class FrequentKeys(long periodMs = FrequentKeys.DefaultPeriodMs)
{
    /// <summary>The number of keys that are tracked in a period.</summary>
    public const int Capacity = 16;

    /// <summary>Longer keys are counted by this prefix.</summary>
    public const int MaxKeyBytes = 256;

    public const long DefaultPeriodMs = 5 * 60_000;

    private List<Slot> _current = [];
    private List<Slot> _previous = [];
    private long _period;

    /// <summary>The number of occurrences of all keys since this instance was created.</summary>
    public long Total { get; private set; }

    /// <summary>Counts an occurrence. It allocates nothing once the slots have grown.</summary>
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
        rarest!.Replace(keyspace, key);
    }

    /// <summary>Returns the tracked keys, the most frequent first.</summary>
    public CountedKey[] Top(long nowMs) =>
    [
        .. RecentSlots(nowMs)
            .GroupBy(static slot => (slot.Keyspace, Convert.ToHexString(slot.Key)))
            .Select(static same => new CountedKey(same.Key.Keyspace, [.. same.First().Key], same.Sum(static one => one.OwnCount)))
            .OrderByDescending(static key => key.Count),
    ];

    /// <summary>Returns the exact number of occurrences of all keys in the two periods.</summary>
    public long CountRecent(long nowMs) => RecentSlots(nowMs).Sum(static slot => slot.Count);

    /// <summary>Returns the time that the two periods cover so far.</summary>
    public long CoveredMs(long nowMs) => periodMs + (nowMs % periodMs);

    private IEnumerable<Slot> RecentSlots(long nowMs)
    {
        Advance(nowMs);
        return _current.Concat(_previous).Where(static slot => slot.Count > 0);
    }

    private void Advance(long nowMs)
    {
        long period = nowMs / periodMs;
        if (period <= _period)
            return;
        (_previous, _current) = (_current, _previous);
        _current.ForEach(static slot => slot.Reset());
        if (period > _period + 1)
            _previous.ForEach(static slot => slot.Reset());
        _period = period;
    }

    private sealed class Slot
    {
        private readonly List<byte> _key = [];

        /// <summary>The part of <see cref="Count"/> that came from the keys that had this slot earlier.</summary>
        private long _inherited;

        public string Keyspace { get; private set; } = "";

        public ReadOnlySpan<byte> Key => CollectionsMarshal.AsSpan(_key);

        public long Count { get; set; }

        public long OwnCount => Count - _inherited;

        public void Replace(string keyspace, ReadOnlySpan<byte> key)
        {
            Keyspace = keyspace;
            _key.Clear();
            _key.AddRange(key);
            _inherited = Count++;
        }

        public void Reset() => Count = _inherited = 0;
    }
}
