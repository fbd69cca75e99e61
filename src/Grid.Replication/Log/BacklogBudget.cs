using Grid.Storage;

namespace Grid.Replication.Log;

/// <summary>
/// The space that all backlogs of a silo share. Each copy is guaranteed an equal part, and borrows what the other copies leave unused.
/// Archived mutations count too, so it also limits their files. The default value lends nothing.
/// </summary>
/// <param name="SiloBytes">The size of the budget.</param>
/// <param name="MaxCopyBytes">The size up to which one backlog can grow by borrowing.</param>
internal readonly record struct BacklogBudget(long SiloBytes, long MaxCopyBytes)
{
    /// <summary>Nothing is lent from the last 1/N of the silo's memory limit, so a loan never causes an eviction or a rejected write.</summary>
    private const int ReservedPart = 8;

    /// <summary>Returns the size that a backlog may have now. A borrower gives back as much as the silo is over its budget.</summary>
    public long AllowanceOf(MutationLog log, long guaranteedBytes)
    {
        if (MaxCopyBytes <= guaranteedBytes || log.Pages?.Memory is not MemoryBudget memory)
            return guaranteedBytes;
        long unused = SiloBytes - memory.LogBytes - memory.EvictedLogBytes;
        if (memory.LimitBytes is > 0 and long limit)
            unused = Math.Min(unused, limit - (limit / ReservedPart) - memory.UsedBytes);
        return Math.Clamp(log.Bytes + unused, guaranteedBytes, MaxCopyBytes);
    }
}
