using Grid.Formats.Transactions;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>What a participant holds for one transaction: intents, or, if it is pinned, a prepare record.</summary>
internal sealed class Participation(TransactionId id, long startedMs, Instant now) : LockOwner(id, startedMs, now.MonotonicMs)
{
    /// <summary>Repeats the vote.</summary>
    public ResendTimer Timer;

    /// <summary>The highest round that has arrived.</summary>
    public int Round { get; set; }

    /// <summary>The time of the home's last request.</summary>
    public long RequestedAtMs { get; set; }

    /// <summary>The fetch that waits for its keys, or null.</summary>
    public byte[]? Fetch { get; set; }

    /// <summary>The version of the prepare record.</summary>
    public ulong Version { get; set; }

    public TransactionFlags Durability { get; set; }

    /// <summary>Whether the call can write any of its keys.</summary>
    public bool MayWrite { get; init; }

    /// <summary>Whether this shard has reported a conflict. A writing call then shares no key, so it cannot starve (T8).</summary>
    public bool HasConflicted { get; set; }

    /// <summary>The ledger's first round after the part began to wait for memory, or 0.</summary>
    public long LedgerRound { get; set; }

    /// <summary>The time at which the part began to wait for memory.</summary>
    public long? WaitsSinceMs { get; set; }
}
