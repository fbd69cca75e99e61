using Grid.Replication.Capacity;
using Grid.Replication.Stores;
using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Replication.Primary.Execution;

/// <summary>A keyspace at the primary: its data, its uncommitted removals and its state in the ledger.</summary>
internal sealed class PrimaryKeyspace(Keyspace data, byte[] name)
{
    public Keyspace Data { get; } = data;

    public byte[] Name { get; } = name;

    /// <summary>The keyspace's settings, or null if it has none.</summary>
    public KeyspaceBounds? Bounds
    {
        get;
        set
        {
            (field, Overdraft) = (value, null);
            Limit = value is null ? Amount.Unlimited : Amount.Min(new Amount(value.EntriesMax, value.BytesMax), Amount.Unlimited);
            IsLimited = Limit != Amount.Unlimited;
        }
    }

    /// <summary>The state of the keyspace's backing store, or null if it has none.</summary>
    public BackedShard? Backing { get; set; }

    /// <summary>The limit for all shards together.</summary>
    public Amount Limit { get; private set; }

    public bool IsLimited { get; private set; }

    /// <summary>What the ledger knows of this shard's part, or null if the keyspace has neither a limit nor an eviction policy.</summary>
    public KeyspaceUsage? Published { get; set; }

    /// <summary>The progress up to which the use counts have decayed, or null before the first decay.</summary>
    public double? Turnovers { get; set; }

    /// <summary>The time and the end of the log at the last search for a nominee.</summary>
    public (long Ms, long Offset) NominatedAt { get; set; }

    /// <summary>False if a search for a nominee has failed since the last tick.</summary>
    public bool MayHaveNominee { get; set; }

    /// <summary>Created when an exempt write first meets the limit.</summary>
    public Overdraft? Overdraft { get; set; }

    /// <summary>The offset of the latest clear.</summary>
    public long ClearedAt { get; set; }

    /// <summary>The offset of the latest removal or clear. An empty keyspace has been empty since then.</summary>
    public long EmptiedAt { get; set; }

    /// <summary>The offsets of uncommitted deletes, by key hash. A hash collision only delays a reply.</summary>
    public Dictionary<ulong, long> Tombstones { get; } = [];

    /// <summary>The growth that pinned transactions have been promised.</summary>
    public Amount Reserved { get; set; }

    /// <summary>What counts toward the limit.</summary>
    public Amount Used => Amount.Of(Data) + Reserved;

    /// <summary>Returns the current usage, for the ledger.</summary>
    public KeyspaceUsage UsageWith(VictimRank? nominee) => new(Data.Name, Bounds!.Eviction, Used, nominee, Data.Uses?.Writes ?? 0);

    /// <summary>Returns the rank of the entry that this shard would evict next, or null if it finds none.</summary>
    public VictimRank? FindNominee(long nowMs) => Bounds!.Eviction != EvictionPolicy.None
        && Data.TryFindVictim(Bounds.Eviction, except: 0, Backing?.Spare(null), nowMs, out _, out _, out VictimRank rank) ? rank : null;

    /// <summary>Records that the ledger has counted a write in advance.</summary>
    public void NoteReserved(Amount growth) => Published = Published!.Value with { Used = Published.Value.Used + growth };

    /// <summary>Returns the highest offset that the absence of a key may depend on.</summary>
    public long AbsenceDependsOn(ulong hash) => Math.Max(ClearedAt, Tombstones.Count == 0 ? 0 : Tombstones.GetValueOrDefault(hash));
}
