using Grid.Formats.Operations;
using Grid.Replication.Capacity;
using Grid.Replication.Copies;
using Grid.Replication.Primary.Caches;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Replication.Primary;

/// <summary>The state that all parts of a <see cref="ShardPrimary"/> share: the epoch, the log and the committed offset.</summary>
/// <param name="copy">The adopted copy.</param>
/// <param name="inSync">The in-sync set, which holds the record that began the term.</param>
/// <param name="output">Receives the effects.</param>
/// <param name="entropy">The source of randomness.</param>
internal sealed class PrimaryTerm(ShardCopy copy, InSyncSet inSync, IPrimaryOutput output, IEntropy entropy)
{
    /// <summary>The offset returned for a mutation that failed for lack of memory.</summary>
    public const long NoMemory = 0;

    public ShardCopy Copy { get; } = copy;

    public InSyncSet InSync { get; } = inSync;

    public IPrimaryOutput Output { get; } = output;

    public long Epoch { get; } = inSync.Record.Epoch;

    public ValueWatches ValueWatches { get; } = new();

    public LockTable Locks { get; } = new(copy.Shard, inSync.Record.Epoch);

    public ReadLeases ReadLeases => field ??= new ReadLeases(this);

    public CacheLeases Caches => field ??= new CacheLeases(this, entropy);

    /// <summary>Holds the replies to writes until they would survive the end of all processes.</summary>
    public DiskGate WriteGate => field ??= new DiskGate(this, DiskLevel.Written);

    /// <summary>Holds the messages of transactions until what they promise would survive a power failure.</summary>
    public DiskGate FlushGate => field ??= new DiskGate(this, DiskLevel.Flushed);

    /// <summary>Whether the shard is expected to recover from disk, so that the gates apply.</summary>
    public bool NeedsDisk => Copy.HasDataDirectory || !InSync.Record.OnDisk.IsEmpty || InSync.Proposed is { OnDisk.IsEmpty: false };

    /// <summary>The backing stores, or null if no keyspace has one.</summary>
    public ShardStores? Stores { get; set; }

    public required PrimaryOptions Options { get; set; }

    /// <summary>Returns the silo's current routing.</summary>
    public Func<KeyspaceRouting> Routing { get; set; } = static () => KeyspaceRouting.Initial;

    /// <summary>The limits that the shard shares with others. Unless the host provides a ledger, the shard is the only one.</summary>
    public CapacityLedger Ledger { get; set; } = new(copy.Name.Silo, copy.Store.Memory);

    /// <summary>The shard's place in the ledger. Until the term starts, the ledger ignores it.</summary>
    public ShardAccount Account { get; set; } = new(copy.Shard, inSync.Record.Epoch, copy.Name.Silo) { Owner = null };

    /// <summary>Whether the primary has stepped down.</summary>
    public bool IsOver { get; set; }

    /// <summary>Whether an event or unfinished work needs the next tick, even if nothing was written.</summary>
    public bool HasActivity { get; set; } = true;

    /// <summary>Whether nothing reads the replicas, so that a commit can wait for the next write or heartbeat. This affects only latency.</summary>
    public bool AreReplicasUnread { get; set; }

    /// <summary>The offset of the term's barrier.</summary>
    public long EpochStart { get; set; }

    /// <summary>The offset up to which every member of the required set holds the log.</summary>
    public long Committed { get; set; }

    /// <summary>The monotonic time until which a backup's cut keeps <see cref="Committed"/> from advancing, or null.</summary>
    public long? CommitsHeldUntilMs { get; set; }

    /// <summary>The offset of the last mutation.</summary>
    public long LogEnd => Copy.Log.EndOffset;

    /// <summary>Returns whether no other primary can be serving.</summary>
    public bool HoldsLease(Instant now) => Committed >= EpochStart && InSync.HoldsLease(now);

    /// <summary>Returns whether a keyspace follows another system, which alone removes its expired entries.</summary>
    public bool IsFollowed(string keyspace) => Routing().FindFollowed(keyspace) is not null;

    /// <summary>Requests a flush if the primary has a working disk that lacks an offset.</summary>
    public void PersistUpTo(long offset)
    {
        if (Copy.Persisted >= 0 && Copy.Persisted < offset)
            Output.Persist();
    }

    /// <summary>Reserves log space for one mutation.</summary>
    public bool TryReserve(int lengthMax, out Span<byte> log)
    {
        try
        {
            log = Copy.Log.Reserve(Epoch, lengthMax);
            return true;
        }
        catch (OutOfMemoryException)
        {
            log = default;
            return false;
        }
    }

    /// <summary>Commits the reserved log space of mutations and marks them as applied. Returns the offset of the last.</summary>
    public long Append(int length, int count = 1)
    {
        long offset = Copy.Log.Commit(length, count);
        Copy.Applied = offset;
        return offset;
    }

    /// <summary>
    /// Removes the last mutation from the log after applying it failed. This is safe because the log is sent and persisted only after the
    /// step.
    /// </summary>
    public long TakeBack(long offset)
    {
        Copy.Applied = offset - 1;
        Copy.CutTail(offset - 1);
        return NoMemory;
    }
}
