namespace Grid.Resp.Sessions;

/// <summary>Counts the writes and the <see cref="CallGroup">groups</see> that a port has in flight, by key.</summary>
/// <remarks>
/// <para>
/// A group takes no key that another connection is writing, for two reasons. It reaches the key without the pipeline of the key's shard, so
/// it could overtake that write (invariant P6). It also locks its keys, so groups on a hot key would run one at a time.
/// </para>
/// <para>Thread-safe and lock-free. Keys can share a slot, which only makes groups smaller.</para>
/// </remarks>
internal sealed class KeysInFlight
{
    private const int SlotCount = 1 << 14;

    /// <summary>A slot counts writes in its low half and groups in its high half, so that one atomic step changes one and reads both.</summary>
    private const long OneGroup = 1L << 32;

    private readonly long[] _slots = new long[SlotCount];

    /// <summary>Counts a write under its routing key, and returns whether a group in flight names that key.</summary>
    public bool AddWrite(ulong key) => Interlocked.Increment(ref SlotOf(key)) >= OneGroup;

    public void RemoveWrite(ulong key) => Interlocked.Decrement(ref SlotOf(key));

    /// <summary>Returns whether a call's keys are free for a group. Several groups can read one key.</summary>
    public bool AreFree(ShardCall call)
    {
        foreach (ulong key in call.KeyHashes)
        {
            long uses = Volatile.Read(ref SlotOf(key));
            if (call.IsWrite ? uses != 0 : HasWrites(uses))
                return false;
        }

        return true;
    }

    /// <summary>Counts a group, unless one of its keys has a write.</summary>
    public bool TryAddGroup(ReadOnlySpan<ulong> keys)
    {
        bool hasWrites = false;
        foreach (ulong key in keys)
            hasWrites |= HasWrites(Interlocked.Add(ref SlotOf(key), OneGroup));
        if (hasWrites)
            RemoveGroup(keys);
        return !hasWrites;
    }

    public void RemoveGroup(ReadOnlySpan<ulong> keys)
    {
        foreach (ulong key in keys)
            Interlocked.Add(ref SlotOf(key), -OneGroup);
    }

    private static bool HasWrites(long uses) => uses % OneGroup != 0;

    private ref long SlotOf(ulong key) => ref _slots[key % SlotCount];
}
