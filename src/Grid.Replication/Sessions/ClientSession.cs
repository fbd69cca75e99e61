using System.Runtime.InteropServices;
using Grid.Formats.Operations;

namespace Grid.Replication.Sessions;

/// <summary>A client operation that took effect, with its result.</summary>
/// <param name="Number">The client's operation number for this shard.</param>
/// <param name="Version">The epoch and offset of the operation's mutation.</param>
/// <param name="Result">The numeric result, or 0 if there was none. For a command, a <see cref="ShortReply"/> or <see cref="OtherKeys"/>.</param>
/// <param name="KeyHash">The low 32 bits of the key's hash. A collision only marks one more operation as overtaken.</param>
/// <param name="Place">The keyspace id and a clear flag. See <see cref="PlaceOf"/>.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AppliedOperation(long Number, ulong Version, long Result, uint KeyHash, int Place)
{
    /// <summary>Whether the operation cleared the keyspace and therefore affects every key.</summary>
    public bool IsClear => (Place & 1) != 0;

    /// <summary>Packs a keyspace id and a clear flag into one number.</summary>
    public static int PlaceOf(int keyspace, bool clears) => (keyspace << 1) | (clears ? 1 : 0);

    /// <summary>Returns whether this operation conflicts with one on the given keyspace and key.</summary>
    public bool Concerns(int place, uint keyHash)
    {
        bool clears = (place & 1) != 0;
        if (clears ? OtherKeys.IsFilter(Result) : OtherKeys.MayContain(Result, keyHash))
            return true;
        return Place >> 1 == place >> 1 && (clears || IsClear || KeyHash == keyHash);
    }
}

/// <summary>One client's applied operations from a floor upward, ordered by number.</summary>
internal sealed class ClientSession(int id, ulong client, long floor, long usedAt)
{
    private const int EntriesMin = 4;
    private const int EntryBytes = 32;

    private AppliedOperation[] _entries = new AppliedOperation[EntriesMin];
    private int _start;
    private int _frozenTo;

    /// <summary>The session's id within the shard.</summary>
    public int Id { get; } = id;

    /// <summary>The client id.</summary>
    public ulong Client { get; } = client;

    /// <summary>The operation number below which outcomes are unknown.</summary>
    public long Floor { get; private set; } = floor;

    /// <summary>The offset of the session's latest mutation, which may be the one that opened it.</summary>
    public long UsedAt { get; private set; } = usedAt;

    /// <summary>The number of recorded operations.</summary>
    public int Count { get; private set; }

    public ReadOnlySpan<AppliedOperation> Entries => _entries.AsSpan(_start, Count);

    /// <summary>The recorded replies that do not fit in <see cref="AppliedOperation.Result"/>, or null if there never were any.</summary>
    public ReplyLog? Replies { get; private set; }

    public bool HasReplies => Replies is { Count: > 0 };

    /// <summary>The approximate memory usage of the operations and replies.</summary>
    public long RecordBytes => ((long)_entries.Length * EntryBytes) + (Replies?.HeapBytes ?? 0);

    /// <summary>A number above those of all operations that the session has ever recorded.</summary>
    public long NextNumber => Count == 0 ? Floor : Entries[^1].Number + 1;

    /// <summary>Whether only the marker is left: the client id and the floor. The client's next write resumes the session.</summary>
    public bool HasEnded => _entries.Length == 0;

    /// <summary>Whether the client has closed, so that the session records nothing more.</summary>
    public bool IsClosed => Floor >= Operation.NumberMax;

    /// <summary>The time of the first sweep after the last write, on the clock of <see cref="SessionExpiry"/>.</summary>
    public long IdleSinceMs { get; set; }

    /// <summary>Frees all records without allocating. The floor rises above them, and at least to <paramref name="minFloor"/>.</summary>
    public void End(long minFloor)
    {
        Floor = Math.Max(minFloor, NextNumber);
        Replies = null;
        Count = 0;
        Use([]);
    }

    /// <summary>Frees the capacity that a burst of operations has left behind.</summary>
    public void TrimExcess()
    {
        int capacity = Math.Max(2 * Count, EntriesMin);
        if (2 * capacity > _entries.Length)
            return;
        AppliedOperation[] smaller = new AppliedOperation[capacity];
        Entries.CopyTo(smaller);
        Use(smaller);
    }

    /// <summary>Records the reply to an operation that <see cref="Record"/> has recorded.</summary>
    public void RecordReply(long number, ReadOnlySpan<byte> reply)
    {
        if (number >= Floor)
            (Replies ??= new ReplyLog()).Add(number, reply.ToArray());
    }

    /// <summary>Returns an immutable view of the session. Later operations are appended after it or written to a new array.</summary>
    public FrozenSession Freeze()
    {
        _frozenTo = Math.Max(_frozenTo, _start + Count);
        return new FrozenSession(Id, Client, Floor, UsedAt, _entries.AsMemory(_start, Count), Replies?.Freeze() ?? []);
    }

    /// <summary>Records an operation and drops those below <paramref name="floor"/>. Without memory, ends the session.</summary>
    public void Record(in AppliedOperation operation, long floor, long offset)
    {
        UsedAt = offset;
        RaiseFloor(floor);
        if (operation.Number < Floor)
            return;
        int at = Count;
        while (at > 0 && Entries[at - 1].Number >= operation.Number)
            at--;

        // A journal that a version before 0.7.0 has stored can have the same result twice.
        if (at < Count && Entries[at].Number == operation.Number)
            return;
        bool needsRoom = _start + Count == _entries.Length || _start + at < _frozenTo;
        if (needsRoom && !TryMakeRoom())
        {
            // The operation has already taken effect, so it must not look unapplied.
            End(operation.Number + 1);
            return;
        }

        IdleSinceMs = long.MaxValue;
        if (at < Count)
            Array.Copy(_entries, _start + at, _entries, _start + at + 1, Count - at);
        _entries[_start + at] = operation;
        Count++;
    }

    /// <summary>Finds the operation with this number.</summary>
    public bool TryFind(long number, out AppliedOperation operation)
    {
        ReadOnlySpan<AppliedOperation> entries = Entries;
        int at = LowerBound(entries, number);
        bool found = at < entries.Length && entries[at].Number == number;
        operation = found ? entries[at] : default;
        return found;
    }

    /// <summary>Returns whether a later operation that took effect used the same key or cleared its keyspace.</summary>
    public bool IsOvertaken(long number, int place, uint keyHash)
    {
        ReadOnlySpan<AppliedOperation> entries = Entries;
        for (int i = entries.Length - 1; i >= 0 && entries[i].Number > number; i--)
        {
            if (entries[i].Concerns(place, keyHash))
                return true;
        }

        return false;
    }

    /// <summary>Returns whether raising the floor would drop an operation.</summary>
    public bool HasEntryBelow(long floor) => Count > 0 && _entries[_start].Number < floor;

    /// <summary>Returns the floor that leaves at most <paramref name="most"/> operations.</summary>
    public long FloorFor(int most) => Count <= most ? 0 : most <= 0 ? Entries[^1].Number + 1 : Entries[Count - most].Number;

    private void RaiseFloor(long floor)
    {
        if (floor <= Floor)
            return;
        Floor = floor;
        Replies?.DropBelow(floor);
        ReadOnlySpan<AppliedOperation> entries = Entries;
        int dropped = entries.IsEmpty || entries[^1].Number < floor ? Count : 0;
        while (dropped < entries.Length && entries[dropped].Number < floor)
            dropped++;
        Count -= dropped;
        _start = Count == 0 ? 0 : _start + dropped;
    }

    /// <summary>Moves the entries so that one can be inserted without changing a frozen view. Returns false if memory runs out.</summary>
    private bool TryMakeRoom()
    {
        bool mustGrow = HasEnded || (_start + Count == _entries.Length && Count > _entries.Length / 2);
        int capacity = mustGrow ? Math.Max(2 * _entries.Length, EntriesMin) : _entries.Length;
        try
        {
            AppliedOperation[] target = mustGrow || _frozenTo > 0 ? new AppliedOperation[capacity] : _entries;
            Entries.CopyTo(target);
            Use(target);
            return true;
        }
        catch (OutOfMemoryException)
        {
            return false;
        }
    }

    private void Use(AppliedOperation[] entries)
    {
        _entries = entries;
        _start = 0;
        _frozenTo = 0;
    }

    private static int LowerBound(ReadOnlySpan<AppliedOperation> entries, long number)
    {
        int low = 0, high = entries.Length;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (entries[middle].Number < number)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }
}
