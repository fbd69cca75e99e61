using Grid.Formats.Mutations;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>Determines the log position that includes every write that was acknowledged before a batch of polls arrived.</summary>
/// <remarks>
/// The committed offset is not enough: a transaction across shards is acknowledged while its participants still hold locks, and they log
/// its changes later. The proof is valid only if the primary then holds its lease. Not thread-safe.
/// </remarks>
internal sealed class FreshnessProof(Instant arrivedAt)
{
    private const long Unknown = long.MaxValue;

    private long _offset = Unknown;

    /// <summary>The primary's wall clock when the polls arrived. It lets the client expire entries without a clock of its own.</summary>
    public long ArrivedUnixMs => arrivedAt.ToWall(arrivedAt.UnixMs);

    /// <summary>Returns whether the position is known and committed.</summary>
    public bool IsReady(PrimaryTerm term)
    {
        if (_offset == Unknown && !term.Locks.HasLocksFromBefore(arrivedAt.MonotonicMs + 1))
            _offset = term.LogEnd;
        return term.Committed >= _offset;
    }

    public bool IsReachedBy(ulong position) => EntryVersion.Offset(position) >= _offset;
}
