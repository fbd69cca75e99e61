using Grid.Formats.Mutations;
using Grid.Replication.Fetching;

namespace Grid.Replication.Stores;

/// <summary>A key that has a mark in the staging keyspace, with what only the current primary knows about it.</summary>
internal sealed class UnsavedEntry : KeyState
{
    public UnsavedEntry(byte[] key, ulong hash, ulong markId)
        : base(key, hash)
    {
        MarkId = markId;
        Node = new LinkedListNode<UnsavedEntry>(this);
    }

    public ulong MarkId { get; }

    /// <summary>Whether an earlier primary has added the mark.</summary>
    public bool IsInherited { get; init; }

    /// <summary>The entry's place in one of the lists of <see cref="UnsavedEntries"/>. It is in none while it is being stored.</summary>
    public LinkedListNode<UnsavedEntry> Node { get; }

    /// <inheritdoc cref="UnsavedMark.History"/>
    public RowHistory? History { get; set; }

    /// <summary>Whether the mark is that of a write-through whose calls have ended without knowing the state of the row.</summary>
    public bool IsInDoubt { get; set; }

    /// <summary>Whether a write-through waits until the entry is stored, so that further writes must not keep it unsaved.</summary>
    public bool IsAwaited { get; set; }

    /// <summary>The attempts since a constraint has first blocked the entry, or null.</summary>
    public BlockedAttempts? Blocked { get; set; }

    /// <summary>The trials of values that would replace the one that is set aside, or null.</summary>
    public List<StoreBarrier>? Trials { get; set; }

    /// <summary>The oldest write that may be unsaved.</summary>
    public UnsavedWrite Oldest { get; set; }

    /// <summary>The first write since the value was taken for the batch in flight, or null.</summary>
    public UnsavedWrite? Rewrite { get; set; }

    /// <summary>The reason why the entry is set aside, or null.</summary>
    public string? Error { get; set; }

    /// <summary>The time on the monotonic clock from which the entry is retried if it is set aside or its row is locked.</summary>
    public long RetryAtMs { get; set; } = long.MaxValue;

    /// <summary>How often the entry has failed alone although another batch had succeeded since its previous failure.</summary>
    public int Strikes { get; set; }

    /// <summary>The shard's number of successful batches when the entry last failed alone, or -1.</summary>
    public long SuccessesAtFailure { get; set; } = -1;
}

/// <summary>The version of a write, and its time on the clock that stored expiries use.</summary>
internal readonly record struct UnsavedWrite(ulong Version, long AtMs);

/// <summary>The marked keys of one keyspace on a primary. It mirrors the marks in the store, and orders them for saving.</summary>
internal sealed class UnsavedEntries
{
    private readonly KeyTable<UnsavedEntry> _table = new();

    public int Count => _table.Count;

    /// <summary>The number of entries that have an <see cref="UnsavedEntry.Error"/>, including those that are being retried.</summary>
    public int SetAsideCount { get; private set; }

    /// <summary>The entries that wait for a batch, roughly oldest first.</summary>
    public LinkedList<UnsavedEntry> Queue { get; } = [];

    /// <summary>The entries that have failed, and wait for a batch of their own.</summary>
    public LinkedList<UnsavedEntry> Suspects { get; } = [];

    /// <summary>The entries that wait for a later retry, a new write or an operator.</summary>
    public LinkedList<UnsavedEntry> SetAside { get; } = [];

    /// <summary>The entries that were set aside, and that are dropped once the database has accepted a later batch.</summary>
    public LinkedList<UnsavedEntry> Discarded { get; } = [];

    /// <summary>The entries that a constraint blocks, which wait for the writes of other keys.</summary>
    public LinkedList<UnsavedEntry> Blocked { get; } = [];

    /// <summary>The entries whose rows another transaction has locked, in the order of their retries.</summary>
    public LinkedList<UnsavedEntry> Locked { get; } = [];

    public bool Contains(ulong hash) => _table.Contains(hash);

    public UnsavedEntry? Find(ReadOnlySpan<byte> key, ulong hash) => _table.Find(key, hash);

    /// <param name="entry">The entry.</param>
    /// <param name="hasWriter">Whether a write-through call holds the mark, so that the entry is not queued.</param>
    public void Add(UnsavedEntry entry, bool hasWriter = false)
    {
        _table.Add(entry);
        if (!hasWriter)
            Queue.AddLast(entry.Node);
    }

    /// <summary>Sets an entry aside until an operator decides, or the key is written again.</summary>
    public void Hold(UnsavedEntry entry, string reason)
    {
        SetError(entry, reason);
        MoveTo(SetAside, entry);
    }

    public void Remove(UnsavedEntry entry)
    {
        Detach(entry);
        SetError(entry, null);
        _table.Remove(entry);
    }

    /// <summary>Records another write of a marked key. An entry that is set aside gets a new chance.</summary>
    public void NoteRewritten(UnsavedEntry entry, UnsavedWrite write)
    {
        entry.Rewrite ??= write;
        if (entry.Error is null)
            return;
        SetError(entry, null);
        entry.Strikes = 0;
        if (entry.Node.List is not null)
            MoveTo(Suspects, entry);
    }

    public void SetError(UnsavedEntry entry, string? error)
    {
        SetAsideCount += (error is null ? 0 : 1) - (entry.Error is null ? 0 : 1);
        entry.Error = error;
        entry.Trials = null;
    }

    public static void Detach(UnsavedEntry entry) => entry.Node.List?.Remove(entry.Node);

    public static void MoveTo(LinkedList<UnsavedEntry> list, UnsavedEntry entry)
    {
        Detach(entry);
        list.AddLast(entry.Node);
    }
}
