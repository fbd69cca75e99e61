using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Replication.Capacity;
using Grid.Replication.Time;
using Grid.Storage;
using Grid.Storage.Eviction;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Nominates the shard's next victims in the <see cref="CapacityLedger"/>, and evicts those that are cold in comparison with the other
/// shards' nominees. Each eviction is logged as a delete, so that all copies agree.
/// </summary>
internal sealed class Evictor(PrimaryTerm term, KeyspaceTable keyspaces, EntryWriter entries, IWriteAdmission admission)
{
    /// <summary>The maximum evictions for one write and for one limit in a tick, at about 1 µs each.</summary>
    private const int MaxEvictionsPerWrite = 1024, MaxEvictionsPerTick = 256;

    /// <summary>Far from a limit, a large keyspace renews its nominee only this often, because a search can be long.</summary>
    private const int NominateEveryMs = 1000, LargeKeyspaceEntries = 1024;

    private CapacityLedger Ledger => term.Ledger;

    /// <summary>Evicts cold entries of a keyspace for a write, until <paramref name="wanted"/> is freed. Returns the amount freed.</summary>
    public Amount MakeRoom(PrimaryKeyspace keyspace, Amount wanted, in SparedKeys spared, Instant now)
    {
        int attempts = MaxEvictionsPerWrite;
        return EvictFrom(keyspace, silo: null, wanted, spared, ref attempts, now);
    }

    /// <summary>Evicts cold entries of any keyspace for a write, to make room on a silo. Returns the bytes freed.</summary>
    public long MakeRoom(SiloAccount silo, long bytes, in SparedKeys spared, Instant now) => EvictFor(silo, bytes, spared, MaxEvictionsPerWrite, now);

    /// <summary>Brings the ledger up to date after a write. Without a limit, the usage is needed only at the next tick.</summary>
    public void NoteChanged(PrimaryKeyspace keyspace, Instant now)
    {
        if (keyspace.Published is not { } published)
            return;
        bool isEmpty = keyspace.Data.Entries == 0;
        if (published.Policy != EvictionPolicy.None && (published.Nominee is null ? keyspace.MayHaveNominee && !isEmpty : isEmpty))
            Nominate(keyspace, now);
        else if (keyspace.IsLimited && keyspace.Used != published.Used)
            Publish(keyspace, published.Nominee);
    }

    /// <summary>
    /// Evicts a bounded slice of what is due under any limit, and renews the nominees. This serves the writes of other shards, lowered
    /// limits, and memory taken by loading copies or grown logs.
    /// </summary>
    /// <param name="silos">The silos of the shard's in-sync copies.</param>
    /// <param name="now">The current time.</param>
    /// <returns>Whether an entry was evicted.</returns>
    public bool EvictSlice(SiloAccount[] silos, Instant now)
    {
        long end = term.LogEnd;
        bool isCrowded = false, mayEvict = keyspaces.Evicting.Count > 0 && admission.HasCapacity(now);
        foreach (PrimaryKeyspace keyspace in keyspaces.Tracked)
        {
            keyspace.Data.Uses?.EndEra();
            Publish(keyspace, keyspace.Published!.Value.Nominee);
        }

        foreach (SiloAccount silo in silos)
        {
            if (!mayEvict || silo.Pressure == MemoryPressure.None)
                continue;
            isCrowded = true;
            Ledger.Measure(silo, now.MonotonicMs);
            if (EvictFor(silo, silo.DueBytes, spared: default, MaxEvictionsPerTick, now) is > 0 and var freed)
                Ledger.AddDue(silos, -freed);
        }

        foreach (PrimaryKeyspace keyspace in keyspaces.Evicting)
        {
            (Amount total, Amount excess) = keyspace.IsLimited ? Ledger.UsageOf(keyspace.Data.Name) : default;
            int attempts = MaxEvictionsPerTick;
            if (mayEvict)
                EvictFrom(keyspace, silo: null, excess, spared: default, ref attempts, now);
            bool isOver = (total - keyspace.Limit).IsPositive;
            bool isDue = keyspace.Data.Entries < LargeKeyspaceEntries || now.MonotonicMs - keyspace.NominatedAt.Ms >= NominateEveryMs;
            if (isCrowded || isOver || (isDue && keyspace.NominatedAt.Offset != term.LogEnd))
                Nominate(keyspace, now);
            keyspace.MayHaveNominee = true;
        }

        if (mayEvict)
            Ledger.EndSlice(hasEvicted: term.LogEnd != end);
        return term.LogEnd != end;
    }

    private long EvictFor(SiloAccount silo, long bytes, in SparedKeys spared, int attempts, Instant now)
    {
        // Withdrawing an outdated nominee can make one of an earlier keyspace the coldest.
        long freed = 0;
        for (Nominees? before = null; freed < bytes && attempts > 0 && before != Ledger.NomineesOf(silo); attempts--)
        {
            before = Ledger.NomineesOf(silo);
            foreach (PrimaryKeyspace keyspace in keyspaces.Evicting)
                freed += EvictFrom(keyspace, silo, new Amount(0, bytes - freed), spared, ref attempts, now).Bytes;
        }

        return freed;
    }

    /// <summary>Evicts under the limit of a silo or, if that is null, of the keyspace. The first victim that is not cold is nominated.</summary>
    private Amount EvictFrom(PrimaryKeyspace keyspace, SiloAccount? silo, Amount wanted, in SparedKeys spared, ref int attempts, Instant now)
    {
        Keyspace data = keyspace.Data;
        if (!wanted.IsPositive || (keyspace.Published!.Value.Nominee is { } nominee && !IsCold(data, nominee, silo)))
            return default;
        Amount before = Amount.Of(data);
        Predicate<ulong>? isSpared = SparedBy(data, spared.Transaction);
        isSpared = keyspace.Backing?.Spare(isSpared) ?? isSpared;
        for (; attempts > 0 && (wanted - before + Amount.Of(data)).IsPositive; attempts--)
        {
            bool isFound = data.TryFindVictim(
                keyspace.Bounds!.Eviction, spared.Hash, isSpared, now.UnixMs, out ReadOnlySpan<byte> key, out ulong hash, out VictimRank rank);
            if (!isFound || !IsCold(data, rank, silo))
            {
                // The shard's own earlier nominee may be all that is colder.
                Publish(keyspace, isFound ? rank : null);
                if (!isFound || !IsCold(data, rank, silo))
                    break;
            }

            if (entries.AppendDelete(keyspace, key, hash, why: EntryRemoval.Evicted) == PrimaryTerm.NoMemory)
                break;
            term.Output.CountEvicted(data);
        }

        // The ledger keeps counting the freed space until the write that takes it is published, so that no other shard takes it too.
        if (keyspace.IsLimited && spared == default)
            Publish(keyspace, keyspace.Published!.Value.Nominee);
        return before - Amount.Of(data);
    }

    /// <summary>Returns the test for the keys that a call has opened or that a transaction has claimed, or null if there are none.</summary>
    private Predicate<ulong>? SparedBy(Keyspace data, Transaction? transaction) =>
        term.Locks.IsInUse ? ClaimedOrOpened(data, transaction) : transaction is null ? null : transaction.HasOpened;

    private Predicate<ulong> ClaimedOrOpened(Keyspace data, Transaction? transaction) =>
        hash => term.Locks.IsClaimed(data.Name, hash) || transaction?.HasOpened(hash) is true;

    private bool IsCold(Keyspace data, VictimRank rank, SiloAccount? silo) => (silo is null ? Ledger.NomineesOf(data.Name) : Ledger.NomineesOf(silo))
        .IsCold(data.Name, rank, data.Entries, term.Copy.Store.Memory.UseClock.Now);

    private void Nominate(PrimaryKeyspace keyspace, Instant now)
    {
        VictimRank? nominee = keyspace.FindNominee(now.UnixMs);
        keyspace.NominatedAt = (now.MonotonicMs, term.LogEnd);
        keyspace.MayHaveNominee = nominee is not null || keyspace.Data.Entries == 0;
        Publish(keyspace, nominee);
    }

    /// <summary>Publishes the keyspace's usage, and decays its use counts at the pace of the writes to all of its shards.</summary>
    public void Publish(PrimaryKeyspace keyspace, VictimRank? nominee)
    {
        KeyspaceUsage usage = keyspace.UsageWith(nominee);
        double turnovers = Ledger.Publish(term.Account, usage);
        keyspace.Data.Uses?.Decay(Math.Max(turnovers - (keyspace.Turnovers ?? turnovers), 0));
        (keyspace.Published, keyspace.Turnovers) = (usage, turnovers);
    }
}

/// <summary>The keys of the write that evictions make room for. They must stay.</summary>
/// <param name="Hash">The hash of a single key, or 0.</param>
/// <param name="Transaction">The transaction whose opened keys are spared, or null.</param>
internal readonly record struct SparedKeys(ulong Hash, Transaction? Transaction);
