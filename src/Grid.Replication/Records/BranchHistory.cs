using System.Collections.Immutable;

namespace Grid.Replication.Records;

/// <summary>The part of a shard's log that was written after one recovery from disk.</summary>
/// <param name="Id">Random, even and never <see cref="BranchHistory.Root"/>.</param>
/// <param name="FirstEpoch">The epoch in which the shard resumed.</param>
internal readonly record struct Branch(long Id, long FirstEpoch);

/// <summary>The most recent branches of a shard's log, oldest first. Immutable.</summary>
/// <remarks>
/// A disk may be a restored snapshot, and nothing on it shows that. A shard that resumes from it can issue an epoch and offset a second
/// time, for other data. So every recovery from disk starts a branch with a random id, and a position that leaves the cluster (in a backup
/// or a change feed) carries the id of the branch on which it was issued.
/// </remarks>
/// <param name="Recent">At most <see cref="MaxBranches"/>, in ascending order of epoch.</param>
internal readonly record struct BranchHistory(ImmutableArray<Branch> Recent)
{
    /// <summary>The id of the log before its first recovery from disk. Stored positions of version 0.1.0 have it.</summary>
    public const long Root = 0;

    /// <summary>An id that no history contains, for a position whose branch could not be determined.</summary>
    public const long Unknown = 1;

    /// <summary>The number of branches that are remembered. Positions on older ones are rejected.</summary>
    public const int MaxBranches = 16;

    /// <summary>The history of a shard that has never been recovered from disk.</summary>
    public static BranchHistory Empty { get; } = new([]);

    /// <summary>The id of the branch that is being written.</summary>
    public long Current => Recent.IsEmpty ? Root : Recent[^1].Id;

    /// <summary>Returns the history with a new current branch.</summary>
    /// <param name="random">Random bits for its id.</param>
    /// <param name="firstEpoch">The epoch in which the shard resumes.</param>
    public BranchHistory Fork(long random, long firstEpoch) =>
        new([.. Recent.TakeLast(MaxBranches - 1), new Branch((random & ~1L) | 2, firstEpoch)]);

    /// <summary>
    /// Returns whether <paramref name="epoch"/>, as seen on <paramref name="branch"/>, is the same term as in this history. The caller
    /// must still check the offset against the log's own epochs.
    /// </summary>
    public bool Contains(long branch, long epoch)
    {
        long end = long.MaxValue;
        for (int i = Recent.Length - 1; i >= 0; i--)
        {
            if (Recent[i].Id == branch)
                return epoch < end;
            end = Recent[i].FirstEpoch;
        }

        // A full history may have dropped the branch that followed the root, so the root's end is not known.
        return branch == Root && Recent.Length < MaxBranches && epoch < end;
    }
}
