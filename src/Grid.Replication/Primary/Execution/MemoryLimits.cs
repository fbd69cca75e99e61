using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// Enforces keyspace and silo memory limits. A write that needs space evicts entries if a policy allows it, and is otherwise rejected
/// before it is applied. Only the primary evicts, and it logs each eviction as a delete so that all copies agree.
/// </summary>
internal sealed class MemoryLimits(PrimaryTerm term, LinkTable links, KeyspaceTable keyspaces, EntryWriter entries, IWriteAdmission admission)
{
    /// <summary>The maximum evictions for one write, at about 1 µs each. The ticks evict the rest for a larger value.</summary>
    private const int EvictionsOfWriteMax = 1024;

    /// <summary>
    /// A tick evicts one in this many entries of a keyspace that is over its limit, up to <see cref="EvictionsOfTickMax"/>.
    /// </summary>
    private const int EntriesPerEvictionOfTick = 256;
    private const int EvictionsOfTickMax = 256;

    /// <summary>Larger values are checked against the memory limit individually. The margin below the limit absorbs smaller ones.</summary>
    public const int LargeValueBytes = 64 << 10;

    /// <summary>The highest memory pressure among the silos of the in-sync replicas.</summary>
    private MemoryPressure _replicasMemory;

    /// <summary>The transaction that evictions are making room for. The keys that it has opened must stay.</summary>
    private Transaction? _protected;

    /// <summary>Whether every in-sync copy has memory to spare, so that a small write to a keyspace without limits is allowed.</summary>
    public bool HasNoPressure => Pressure == MemoryPressure.None;

    /// <summary>The highest memory pressure of any in-sync copy, since each must store every write.</summary>
    private MemoryPressure Pressure => (MemoryPressure)Math.Max((int)term.Copy.Store.Memory.Pressure, (int)_replicasMemory);

    /// <summary>
    /// Returns whether a write that may grow the keyspace is allowed, and otherwise writes the rejection. Without limits this reads only
    /// two fields.
    /// </summary>
    public bool MayGrow(in BatchRun run, PrimaryKeyspace keyspace, ulong hash, ReadOnlySpan<byte> key, int valueLength, long expiryUnixMs)
    {
        if (keyspace.Bounds is null && HasNoPressure && valueLength <= LargeValueBytes)
            return true;
        EntryState there = keyspace.Data.Lookup(key, hash, run.Now.UnixMs, out EntryView entry);
        long takes = Keyspace.BytesOf(key.Length, valueLength, expiryUnixMs != 0);
        long more = there == EntryState.Missing ? takes : takes - Keyspace.BytesOf(key.Length, entry.Value.Length, entry.ExpiryUnixMs != 0);
        return MayGrow(run, keyspace, hash, new Growth(valueLength, takes, more, there == EntryState.Missing ? 1 : 0));
    }

    /// <summary>Returns whether a transaction may grow a keyspace, and otherwise writes the rejection.</summary>
    public bool MayGrow(in BatchRun run, PrimaryKeyspace keyspace, Transaction transaction)
    {
        if (keyspace.Bounds is null && HasNoPressure && transaction.WrittenBytes <= LargeValueBytes)
            return true;
        (long bytes, int newEntries) = transaction.GrowthOf(keyspace.Data.Name);
        _protected = transaction;
        bool mayGrow = MayGrow(run, keyspace, hash: 0, new Growth(bytes, bytes, bytes, newEntries));
        _protected = null;
        return mayGrow;
    }

    private bool MayGrow(in BatchRun run, PrimaryKeyspace keyspace, ulong hash, Growth growth)
    {
        (long valueLength, long takes, long more, int moreEntries) = growth;
        if (more <= 0)
            return true;
        MemoryPressure pressure = Pressure;
        string? obstacle = null;
        if (valueLength > LargeValueBytes && !CanHold(takes, more))
            obstacle = $"a value of {valueLength} bytes does not fit within the memory limit of silo {term.Copy.Name.Silo} (Grid:MemoryMax): " +
                "split the value, delete entries, or raise the limit";
        else if (keyspace.Bounds is { } bounds && !FitsIn(bounds, keyspace, hash, takes, more, moreEntries, run.Now))
            obstacle = $"the keyspace has reached its limit (Grid:Keyspaces:{keyspace.Data.Name}, or see 'grid keyspace list'; the limit is " +
                "divided among the shards): delete entries, raise the limit, or enable eviction";
        else if (pressure != MemoryPressure.None && !GiveWay(hash, more, run.Now) && pressure == MemoryPressure.Full)
            obstacle = $"silo {FullSilo()} has reached its memory limit (Grid:MemoryMax) or is out of memory, and the shard has too little " +
                "to evict: delete entries, add silos, or give them more memory";
        if (obstacle is null)
            return true;
        new OperationResult { Status = OperationStatus.Overloaded, HasValue = true, Value = Encoding.UTF8.GetBytes(obstacle) }.Write(run.Reply);
        return false;
    }

    /// <summary>Returns whether an entry fits within the silo's memory limit, either now or after evictions. Evicts nothing.</summary>
    private bool CanHold(long takes, long more)
    {
        MemoryBudget memory = term.Copy.Store.Memory;
        long limit = memory.BytesMax;
        if (limit == 0 || memory.UsedBytes + more <= limit)
            return true;
        return !MemoryBudget.IsFull(takes, limit) && keyspaces.FindLargestEvicting(long.MaxValue) is not null;
    }

    /// <summary>
    /// Evicts until the write fits in the keyspace's limits. After a limit is lowered, the ticks evict what one write cannot.
    /// </summary>
    private bool FitsIn(KeyspaceBounds bounds, PrimaryKeyspace keyspace, ulong hash, long takes, long more, int moreEntries, Instant now)
    {
        if (takes > bounds.BytesMax)
            return false;
        for (int evicted = 0; evicted < EvictionsOfWriteMax && IsBeyond(bounds, keyspace, more, moreEntries); evicted++)
        {
            if (!Evict(keyspace, hash, now))
                return false;
        }

        return true;
    }

    private static bool IsBeyond(KeyspaceBounds bounds, PrimaryKeyspace keyspace, long moreBytes = 0, int moreEntries = 0) =>
        keyspace.Data.Entries + moreEntries > bounds.EntriesMax || keyspace.Data.EntryBytes + moreBytes > bounds.BytesMax;

    /// <summary>Frees the bytes that a write needs, starting with the largest evicting keyspace. Returns false if it cannot.</summary>
    private bool GiveWay(ulong hash, long bytes, Instant now)
    {
        long freed = 0, below = long.MaxValue;
        for (int evicted = 0; evicted < EvictionsOfWriteMax && freed < bytes; evicted++)
        {
            if (keyspaces.FindLargestEvicting(below) is not { } keyspace)
                return false;
            long before = keyspace.Data.EntryBytes;

            // If this keyspace has no candidate, for example because no entry expires, continue with the smaller ones.
            if (Evict(keyspace, hash, now))
                freed += before - keyspace.Data.EntryBytes;
            else
                below = before;
        }

        return freed >= bytes;
    }

    private bool Evict(PrimaryKeyspace keyspace, ulong except, Instant now)
    {
        EvictionPolicy policy = keyspace.Bounds?.Eviction ?? EvictionPolicy.None;
        if (policy == EvictionPolicy.None)
            return false;
        Predicate<ulong>? isProtected = _protected is null ? null : _protected.HasOpened;
        if (!keyspace.Data.TryFindVictim(policy, except, isProtected, now.UnixMs, out ReadOnlySpan<byte> key, out ulong hash, out _))
            return false;
        if (entries.AppendDelete(keyspace, key, hash, why: EntryRemoval.Evicted) == PrimaryTerm.NoMemory)
            return false;
        term.Output.CountEvicted(keyspace.Data);
        return true;
    }

    /// <summary>
    /// Evicts a bounded slice in the background. This covers lowered limits, and memory used by a loading copy, by grown logs or by
    /// keyspaces that do not evict.
    /// </summary>
    /// <returns>Whether an entry was evicted.</returns>
    public bool EvictSlice(Instant now)
    {
        long end = term.LogEnd;
        foreach (PrimaryKeyspace keyspace in keyspaces.Evicting)
        {
            long most = Math.Clamp(keyspace.Data.Entries / EntriesPerEvictionOfTick, 1, EvictionsOfTickMax);
            while (most-- > 0 && (Pressure == MemoryPressure.Full || IsBeyond(keyspace.Bounds!, keyspace))
                && admission.HasRoom(now) && Evict(keyspace, except: 0, now))
            {
            }
        }

        return term.LogEnd != end;
    }

    public void NoteReplicasMemory()
    {
        _replicasMemory = MemoryPressure.None;
        foreach (PrimaryLink link in links)
        {
            if (link.Memory > _replicasMemory && link.Phase == LinkPhase.Online && term.InSync.IsRequired(link.Copy))
                _replicasMemory = link.Memory;
        }
    }

    private string FullSilo()
    {
        foreach (PrimaryLink link in links)
        {
            if (link.Memory == MemoryPressure.Full && term.Copy.Store.Memory.Pressure != MemoryPressure.Full)
                return link.Silo;
        }

        return term.Copy.Name.Silo;
    }

    /// <summary>The memory that a write needs.</summary>
    /// <param name="ValueBytes">The size of the written value.</param>
    /// <param name="TotalBytes">The memory that the written data takes.</param>
    /// <param name="MoreBytes">That memory minus the memory that the write frees.</param>
    /// <param name="MoreEntries">The number of new entries.</param>
    private readonly record struct Growth(long ValueBytes, long TotalBytes, long MoreBytes, int MoreEntries);
}
