namespace Grid.Replication.Transactions;

/// <summary>Remembers the keys that recent writing calls have only read, so that the next such calls share them.</summary>
/// <remarks>
/// A script's first fetch precedes its evaluation, so it cannot say which keys the script writes. Sharing all of them would make the
/// writers of a key conflict instead of queue. A wrong prediction costs only an attempt or a wait. The size is fixed.
/// </remarks>
internal sealed class ReadMostlyKeys
{
    /// <summary>The number of reads without a write after which a key is shared.</summary>
    public const int MinReads = 3;

    /// <summary>Limits how long a key that is no longer read keeps its slot.</summary>
    private const int MaxReads = 16;

    private const int SlotCount = 128;

    private Slot[]? _slots;

    public bool Contains(ulong hash) => _slots?[SlotOf(hash)] is { Reads: >= MinReads } slot && slot.Hash == hash;

    public void NoteRead(ulong hash)
    {
        _slots ??= new Slot[SlotCount];
        ref Slot slot = ref _slots[SlotOf(hash)];
        if (slot.Hash == hash)
            slot = new Slot(hash, Math.Min(slot.Reads + 1, MaxReads));
        else if (slot.Reads > 1)
            slot = slot with { Reads = slot.Reads - 1 };
        else
            slot = new Slot(hash, Reads: 1);
    }

    public void NoteWritten(ulong hash)
    {
        if (_slots is not null && _slots[SlotOf(hash)].Hash == hash)
            _slots[SlotOf(hash)] = default;
    }

    /// <summary>The low bits of the hash select the shard, so the keys of one shard have them in common.</summary>
    private static int SlotOf(ulong hash) => (int)((hash >> 32) % SlotCount);

    private readonly record struct Slot(ulong Hash, int Reads);
}
