using Grid.Formats.Buffers;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Storage;

namespace Grid.Silo.Copies;

/// <summary>
/// Measures this silo's memory for data. Placement, syncs, new indexes and the checks of operator actions all use these sums.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class DataMemory(CopyHost host, GridSettings settings)
{
    /// <summary>The bytes that count against the limit, including logs and loading copies.</summary>
    public long UsedBytes => host.Pages.Memory.UsedBytes;

    /// <summary>
    /// The usage at which writes stop: <see cref="MemoryBudget.LimitBytes"/>, or the end of the heap if that comes first.
    /// </summary>
    public long LimitBytes => host.Pages.Memory.LimitBytes is > 0 and var limit ? Math.Min(limit, HeapBytes) : HeapBytes;

    /// <summary>The most data that the process can hold, regardless of <c>Grid:MemoryMax</c>.</summary>
    public long HeapBytes => Math.Max(host.Pages.Memory.IsExhausted ? UsedBytes : Heap.LimitBytes - Heap.HeadroomOf(Heap.LimitBytes), 1);

    /// <summary>Returns the memory for entries and indexes. Backlogs give back what they have borrowed, but not their own parts.</summary>
    /// <param name="limitBytes">Replaces <see cref="LimitBytes"/>.</param>
    public long GetCapacityBytes(long? limitBytes = null)
    {
        long guaranteed = settings.Current.BacklogBytes;
        return Math.Max((limitBytes ?? LimitBytes) - host.All.Sum(hosted => Math.Min(hosted.Copy.Log.ResidentBytes, guaranteed)), 1);
    }

    /// <summary>Returns the size of a copy. The caller holds its lock.</summary>
    public CopySize SizeOf(ShardCopy copy)
    {
        double bytes = 0, nonEvictable = 0;
        foreach (Keyspace keyspace in copy.Store.Keyspaces)
        {
            // A new copy has no free slots in its pages, and the limit does not count them.
            KeyspaceStatistics statistics = keyspace.Statistics;
            double used = statistics.Entries == 0 ? 0 : statistics.MemoryBytes - statistics.PageBytes + statistics.UsedSlotBytes;
            bytes += used;
            nonEvictable += used * NonEvictableShareOf(keyspace.Name, statistics);
        }

        return new CopySize((long)bytes, (long)nonEvictable);
    }

    /// <summary>Returns the part of a keyspace's entries that eviction cannot remove, from 0 to 1.</summary>
    public double NonEvictableShareOf(string keyspace, in KeyspaceStatistics statistics)
    {
        GridOptions options = settings.Current;
        return (options.Routing.AllowsEviction(keyspace) ? options.EvictionOf(keyspace) : EvictionPolicy.None) switch
        {
            EvictionPolicy.None => 1,
            EvictionPolicy.SoonestToExpire => 1 - ((double)statistics.EntriesWithExpiry / Math.Max(statistics.Entries, 1)),
            _ => 0,
        };
    }

    /// <summary>Returns the sizes of the complete copies by shard, except for the spare ones. Takes the lock of each copy.</summary>
    public Dictionary<int, CopySize> MeasureCopies()
    {
        Dictionary<int, CopySize> sizes = [];
        foreach (HostedCopy hosted in host.All)
        {
            using HostedCopy.Scope scope = hosted.Enter();
            if (!hosted.IsFreed && !hosted.IsSpare && scope.Copy.State == CopyState.Complete)
                sizes[hosted.Shard] = SizeOf(scope.Copy);
        }

        return sizes;
    }

    /// <summary>Returns the size of the data that eviction cannot free. Takes the lock of each copy.</summary>
    public long MeasureNonEvictableBytes() => MeasureCopies().Values.Sum(static size => size.NonEvictableBytes);

    /// <summary>Returns how much more non-evictable data planned work may add. It is negative if the silo has too much already.</summary>
    public long MeasureFreeBytes() => (long)(CopySize.MaxFill * GetCapacityBytes()) - MeasureNonEvictableBytes();
}
