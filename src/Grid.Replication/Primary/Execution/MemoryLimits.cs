using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Operations;
using Grid.Replication.Capacity;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Checks writes against the limits of their keyspaces and of the silos with a copy of the shard. A write that needs space evicts cold
/// entries of this shard, or waits for other shards to evict colder ones. If neither is possible, it is rejected before it is applied.
/// </summary>
internal sealed class MemoryLimits(PrimaryTerm term, LinkTable links, KeyspaceTable keyspaces, Evictor evictor)
{
    /// <summary>Larger values are checked against the memory limit individually. The margin below the limit absorbs smaller ones.</summary>
    public const int LargeValueBytes = 64 << 10;

    private readonly Overdraft _overdraft = new();

    /// <summary>The silos of the in-sync copies, each of which must store every write.</summary>
    private SiloAccount[] _silos = [];

    /// <summary>Whether every silo has memory to spare, so that a small write to a keyspace without limits is allowed.</summary>
    public bool HasNoPressure =>
        term.Copy.Store.Memory.Pressure == MemoryPressure.None && !Ledger.HasCrowdedPeer && !term.InSync.IsLastJournalStarved;

    private CapacityLedger Ledger => term.Ledger;

    /// <summary>
    /// Returns whether a write that may grow the keyspace is allowed. Otherwise writes the rejection or sets
    /// <see cref="BatchRun.MustWait"/>. Without limits this reads only a few fields.
    /// </summary>
    public bool MayGrow(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> key, int valueLength, long expiryUnixMs)
    {
        if (!keyspace.IsLimited && HasNoPressure && valueLength <= LargeValueBytes)
            return true;
        long bytes = Keyspace.BytesOf(key.Length, valueLength, expiryUnixMs != 0);
        long before = keyspace.Data.Lookup(key, hash, run.Now.UnixMs, out EntryView entry) == EntryState.Missing
            ? 0
            : Keyspace.BytesOf(key.Length, entry.Stored.Length, entry.ExpiryUnixMs != 0) + entry.ValueBytes - entry.Stored.Length;
        Write write = new(new SparedKeys(hash, null), LimitExemption.None, new Amount(before == 0 ? 1 : 0, bytes - before), before);
        long freed = 0;
        return CanJournal(ref run, write)
            && CanHold(ref run, write)
            && FitsKeyspace(ref run, keyspace, write, ref freed)
            && FitsSilos(ref run, write, freed);
    }

    /// <summary>Like the other overload, for a transaction that changes the keyspaces in <paramref name="written"/>.</summary>
    public bool MayGrow(ref BatchRun run, List<PrimaryKeyspace> written, Transaction transaction, LimitExemption exemption)
    {
        if (HasNoPressure && transaction.WrittenBytes <= LargeValueBytes && !written.Exists(static keyspace => keyspace.IsLimited))
            return true;
        Write whole = new(new SparedKeys(0, transaction), exemption, default, 0);
        foreach (PrimaryKeyspace keyspace in written)
        {
            Write part = PartOf(whole, keyspace);
            whole = whole with { Growth = whole.Growth + part.Growth, StoredBytes = whole.StoredBytes + part.StoredBytes };
        }

        if (!CanJournal(ref run, whole) || !CanHold(ref run, whole))
            return false;
        long freed = 0;
        foreach (PrimaryKeyspace keyspace in written)
        {
            if (keyspace.IsLimited && !FitsKeyspace(ref run, keyspace, PartOf(whole, keyspace), ref freed))
                return false;
        }

        return FitsSilos(ref run, whole, freed);
    }

    /// <inheritdoc cref="Evictor.NoteChanged"/>
    public void NoteChanged(PrimaryKeyspace? keyspace, Instant now)
    {
        if (keyspace?.Bounds is not null)
            evictor.NoteChanged(keyspace, now);
    }

    /// <inheritdoc cref="Evictor.EvictSlice"/>
    public bool EvictSlice(Instant now)
    {
        if (HasNoPressure)
            _overdraft.Reset();
        if (keyspaces.Tracked.Count == 0)
            return false;
        UpdateSilos();
        return evictor.EvictSlice(_silos, now);
    }

    private static Write PartOf(in Write whole, PrimaryKeyspace keyspace)
    {
        Transaction transaction = whole.Spared.Transaction!;
        (long bytes, int entries) = transaction.GrowthOf(keyspace.Data.Name);
        long stored = 0;
        foreach (Entry entry in transaction.Entries)
            stored += entry.IsChanged && entry.Keyspace == keyspace.Data.Name ? entry.StoredBytes : 0;
        return whole with { Growth = new Amount(entries, bytes), StoredBytes = stored };
    }

    /// <summary>Holds back a write that a restart would lose, unless it frees memory, which the journal may need to continue.</summary>
    private bool CanJournal(ref BatchRun run, in Write write)
    {
        if (!term.InSync.IsLastJournalStarved || write.Growth.Bytes < 0)
            return true;
        string problem = $"silo {term.Copy.Name.Silo} lacks the memory or file handles to write its journal";
        return Stop(ref run, Admission.Later, isShared: false, problem, remedy: "");
    }

    /// <summary>Returns whether a large write can fit on every silo, either now or after evictions. Evicts nothing.</summary>
    private bool CanHold(ref BatchRun run, in Write write)
    {
        long bytes = write.Growth.Bytes;
        if (bytes <= LargeValueBytes)
            return true;
        UpdateSilos();
        foreach (SiloAccount silo in _silos)
        {
            (long used, long limit, _) = silo.Usage;
            if (limit == 0 || used + bytes <= limit)
                continue;
            long evictable = Math.Max(Ledger.EvictableBytes(silo) - write.StoredBytes, 0);
            if ((evictable < Math.Min(bytes, used + bytes - limit) || MemoryBudget.IsFull(bytes, limit)) && !MayOverdraw(silo, write))
                return Stop(ref run, Admission.Full, isShared: !silo.IsOwn, $"a value of {bytes} bytes does not fit within the memory limit " +
                    $"of silo {silo.Silo} (Grid:MemoryMax)", "split the value, delete entries, or raise the limit");
        }

        return true;
    }

    /// <summary>Checks and reserves the write's growth under the keyspace's limit, and adds the bytes that it evicts to a total.</summary>
    private bool FitsKeyspace(ref BatchRun run, PrimaryKeyspace keyspace, in Write write, ref long freedBytes)
    {
        if (!keyspace.IsLimited || !write.Growth.IsPositive)
            return true;
        (string name, Amount growth) = (keyspace.Data.Name, write.Growth);
        Admission admission = Ledger.Reserve(term.Account, name, growth, out Amount overflow);
        bool canEverFit = write.StoredBytes + growth.Bytes <= keyspace.Limit.Bytes && growth.Entries <= keyspace.Limit.Entries;
        if (admission == Admission.Full && canEverFit && keyspace.Bounds!.Eviction != EvictionPolicy.None)
        {
            Amount freed = evictor.MakeRoom(keyspace, overflow, write.Spared, run.Now);
            freedBytes += freed.Bytes;
            if (!(overflow - freed).IsPositive)
                return true;
            evictor.Publish(keyspace, keyspace.Published!.Value.Nominee);
            admission = Ledger.ReserveBeyondLimit(term.Account, name, growth);
        }

        if (admission == Admission.Admitted)
        {
            keyspace.NoteReserved(growth);
            keyspace.Overdraft?.Reset();
            return true;
        }

        if (write.Exemption != LimitExemption.None
            && (keyspace.Overdraft ??= new()).Allows(write.Exemption, growth, Ledger.UsageOf(name).Total, keyspace.Limit, Amount.Of(keyspace.Data)))
        {
            Ledger.RequestRound();
            return true;
        }

        return Stop(ref run, admission, isShared: !keyspace.Bounds!.IsSingleShard,
            $"the keyspace has reached its limit (Grid:Keyspaces:{name}, or see 'grid keyspace list')",
            "delete entries, raise the limit, or enable eviction");
    }

    /// <summary>Checks the write against the memory of every silo. <paramref name="freed"/> bytes were already evicted for it.</summary>
    private bool FitsSilos(ref BatchRun run, in Write write, long freed)
    {
        long bytes = write.Growth.Bytes - freed;
        if (bytes <= 0 || HasNoPressure)
            return true;
        UpdateSilos();
        foreach (SiloAccount silo in _silos)
            bytes -= bytes > 0 && silo.Pressure != MemoryPressure.None ? evictor.MakeRoom(silo, bytes, write.Spared, run.Now) : 0;
        if (bytes <= 0)
            return true;
        foreach (SiloAccount silo in _silos)
        {
            if (silo.Pressure != MemoryPressure.Full || MayOverdraw(silo, write))
                continue;
            Ledger.Measure(silo, run.Now.MonotonicMs);
            return Stop(ref run, Ledger.NomineesOf(silo).IsEmpty ? Admission.Full : Admission.Later, isShared: true,
                $"silo {silo.Silo} has reached its memory limit (Grid:MemoryMax) or is out of memory",
                "delete entries, enable eviction, add silos, or give them more memory");
        }

        Ledger.AddDue(_silos, bytes);
        return true;
    }

    private bool MayOverdraw(SiloAccount silo, in Write write)
    {
        if (write.Exemption == LimitExemption.None)
            return false;
        if (!silo.IsOwn)
            Ledger.RequestRound();
        (long used, long limit, _) = silo.Usage;
        Amount own = new(0, keyspaces.All.Sum(static keyspace => keyspace.Data.EntryBytes));
        return _overdraft.Allows(write.Exemption, new Amount(0, write.Growth.Bytes), new Amount(0, used), new Amount(0, limit), own);
    }

    /// <summary>Makes a write wait, or rejects it. A limit that depends on other silos counts as full only after they have been asked.</summary>
    private bool Stop(ref BatchRun run, Admission admission, bool isShared, string problem, string remedy)
    {
        run.MustWait = !run.IsOverdue && (admission == Admission.Later || (isShared && !Ledger.IsCurrent(run.Round)));
        if (run.MustWait)
            return false;
        string obstacle = admission == Admission.Full
            ? $"{problem}: {remedy}"
            : $"{problem}, and no room was made within {WaitingWrites.MaxWaitMs / 1000} s: retry later, and run 'grid status' to check the silos";
        new OperationResult { Status = OperationStatus.Overloaded, HasValue = true, Value = Encoding.UTF8.GetBytes(obstacle) }.Write(run.Reply);
        return false;
    }

    /// <summary>Brings <see cref="_silos"/> up to date. It allocates only if they have changed.</summary>
    private void UpdateSilos()
    {
        int count = 1;
        bool isSame = true;
        foreach (PrimaryLink link in links)
        {
            if (IsInSync(link))
                isSame &= count++ < _silos.Length && _silos[count - 1].Silo == link.Silo;
        }

        if (!isSame || count != _silos.Length)
            _silos = Ledger.SetSilos(term.Account, [term.Copy.Name.Silo, .. links.Where(IsInSync).Select(static link => link.Silo)]);
    }

    private bool IsInSync(PrimaryLink link) => link.Phase == LinkPhase.Online && term.InSync.IsRequired(link.Copy);

    /// <summary>A write that may need memory.</summary>
    /// <param name="Spared">Its keys.</param>
    /// <param name="Exemption">How far it may exceed a limit.</param>
    /// <param name="Growth">What it adds, minus what it frees.</param>
    /// <param name="StoredBytes">The size of the entries that it changes, which cannot be evicted for it.</param>
    private readonly record struct Write(SparedKeys Spared, LimitExemption Exemption, Amount Growth, long StoredBytes);
}
