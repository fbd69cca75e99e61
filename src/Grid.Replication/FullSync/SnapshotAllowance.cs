using Grid.Storage;

namespace Grid.Replication.FullSync;

/// <summary>Limits the memory in which a full sync or a checkpoint preserves the entries that are overwritten during its scan.</summary>
internal static class SnapshotAllowance
{
    private const int MaxDoublings = 8;

    /// <summary>
    /// Returns the limit in bytes. An update of a large collection preserves a whole tree node, so even slow writes can exceed the
    /// setting on every attempt. A retry may therefore preserve the whole shard, unless the silo's memory is full.
    /// </summary>
    /// <param name="configuredBytes">The limit of the first attempt.</param>
    /// <param name="failures">The number of failed attempts.</param>
    /// <param name="shardBytes">The memory of the shard's data before this attempt.</param>
    /// <param name="memory">The silo's memory.</param>
    public static long MaxKeptBytes(long configuredBytes, int failures, long shardBytes, MemoryBudget memory) =>
        failures == 0 || memory.Pressure == MemoryPressure.Full
            ? configuredBytes
            : (configuredBytes + shardBytes) << Math.Min(failures - 1, MaxDoublings);
}
