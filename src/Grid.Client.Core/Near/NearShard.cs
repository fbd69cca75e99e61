using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>What a near cache knows about one keyspace in one shard: its position in the changes, and how fresh that is.</summary>
/// <remarks>Only <see cref="NearStore"/> changes the position and the entries, under its lock. Times are on the client's clock.</remarks>
internal sealed class NearShard(NearName keyspace, int number)
{
    /// <summary>The resolution of the client's clock on any system.</summary>
    public const int ClockErrorMs = 16;

    /// <summary>How long after its last read the shard's proof is still renewed before it gets too old.</summary>
    public const int WarmMs = 10_000;

    /// <summary>The time without a read after which the entries are not worth their polls.</summary>
    public const int UnusedMs = 300_000;

    private const long Never = long.MinValue / 2;

    /// <summary>Readers write the time of the last read only this often, so that they rarely write to shared memory.</summary>
    private const int NoteReadEveryMs = 1000;

    private const int MaxPageEntries = 10_000;
    private const int MaxPageBytes = 256 << 10;

    private long _provenAtMs = Never;
    private long _readAtMs = Never;
    private int _stalenessMs = int.MaxValue;

    public NearName Keyspace { get; } = keyspace;

    public int Number => number;

    public HashSet<NearEntry> Entries { get; set; } = [];

    /// <summary>The version of the last mutation whose changes were applied, or 0 before the first response.</summary>
    public ulong Position { get; set; }

    public long Lineage { get; set; }

    /// <summary>An upper bound of how far the primary's wall clock is ahead of the client's clock.</summary>
    public long ClockOffsetMs { get; set; }

    public bool IsClosed { get; set; }

    /// <summary>The keyspace if a lease keeps the entries current, or null if a position and a proof do.</summary>
    public LeasedKeyspace? Leased { get; init; }

    /// <summary>Returns whether the entries reflect every write that was acknowledged more than a duration ago.</summary>
    public bool IsFresh(int stalenessMs, long nowMs) => nowMs - Volatile.Read(ref _provenAtMs) + ClockErrorMs <= stalenessMs;

    /// <summary>Records that every write acknowledged before a time has been applied.</summary>
    public void Prove(long atMs) => Volatile.Write(ref _provenAtMs, atMs);

    /// <summary>Tracks the lowest staleness that recent reads have asked for. A lost update only delays a renewal.</summary>
    public void NoteRead(int stalenessMs, long nowMs)
    {
        if (stalenessMs < _stalenessMs || nowMs - _readAtMs >= (stalenessMs == _stalenessMs ? NoteReadEveryMs : WarmMs))
            (_stalenessMs, _readAtMs) = (stalenessMs, nowMs);
    }

    /// <summary>Returns the time until the proof must be renewed, which leaves a third of the staleness for the round trip.</summary>
    public long ProofDueInMs(long nowMs) =>
        nowMs - _readAtMs > WarmMs ? long.MaxValue : Volatile.Read(ref _provenAtMs) + ((_stalenessMs - ClockErrorMs) * 2L / 3) - nowMs;

    public bool IsUnused(long nowMs) => nowMs - _readAtMs > UnusedMs;

    /// <summary>Returns the poll for the changes after the position.</summary>
    /// <param name="isUrgent">Whether the primary must respond even if there are none.</param>
    public Operation CreatePoll(bool isUrgent) => new()
    {
        Kind = OperationKind.Changes,
        Flags = OperationFlags.ForCache | (isUrgent ? OperationFlags.WithoutWait : default),
        Cursor = Position,
        Delta = Lineage,
        EntriesMax = MaxPageEntries,
        BytesMax = MaxPageBytes,
    };
}
