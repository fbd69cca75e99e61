using Grid.Replication.Comparison;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>Runs the scans of a delta sync. Each has at most one group of ranges and reads no values, so it takes one step.</summary>
internal static class DeltaRanges
{
    /// <summary>A group averages at most 512 entries, unless its keys were chosen to collide.</summary>
    private const int MaxGroupEntries = 16_384;

    /// <exception cref="DeltaException">The ranges have too many entries.</exception>
    public static RangeScan Scan(
        this HashRanges ranges, EntryHasher hasher, SnapshotKeyspace? keyspace, long first, int count, FingerprintVisitor? visitor)
    {
        RangeScan scan = new(hasher, keyspace, ranges, first, new ulong[count]) { Visitor = visitor, MaxEntries = MaxGroupEntries };
        scan.Step();
        return scan.Entries <= MaxGroupEntries
            ? scan
            : throw new DeltaException("the hashes of the keys are too unevenly distributed", isMismatch: false);
    }
}
