namespace Grid.Storage;

/// <summary>
/// A counting filter of the keys that transactions have locked for writing, for reads that don't take the copy's lock. Such a key may
/// already have a newer, committed value.
/// </summary>
/// <remarks>One thread at a time changes it, and any thread can test it.</remarks>
internal sealed class WriteLocks
{
    private const int Slots = 256;

    private readonly int[] _counts = new int[Slots];
    private int _total;

    public bool IsEmpty => Volatile.Read(ref _total) == 0;

    /// <summary>Returns false if no key with this hash is locked. A reader must call this before it looks the key up.</summary>
    public bool MayContain(ulong hash) => !IsEmpty && Volatile.Read(ref _counts[SlotOf(hash)]) != 0;

    public void Add(ulong hash) => Change(hash, 1);

    /// <summary>Unlocks a key. Its new value must already be in the store.</summary>
    public void Remove(ulong hash) => Change(hash, -1);

    /// <summary>The low bits of the hash select the shard, so the keys of one shard have them in common.</summary>
    private static int SlotOf(ulong hash) => (int)((hash >> 32) % Slots);

    private void Change(ulong hash, int difference)
    {
        ref int count = ref _counts[SlotOf(hash)];
        Volatile.Write(ref count, count + difference);
        Volatile.Write(ref _total, _total + difference);
    }
}
