using Grid.Commands;
using Grid.Node.Copies;
using Grid.Node.Telemetry;
using Grid.Replication.Copies;

namespace Grid.Node.Primaries;

/// <summary>Finds the replicas for direct reads, and counts those reads. Replicas ask for read leases only while there are some.</summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="findCopy">Returns the silo's copy of a shard, or null.</param>
/// <param name="recent">Tracks all reads of the silo's copies, or null to track only these.</param>
internal sealed class ReplicaReads(Func<int, ShardCopy?> findCopy, RecentCopyReads? recent = null)
{
    private readonly RecentCopyReads _recent = recent ?? new();
    private readonly LocalReadCounters _counters = new();

    /// <summary>The reads of a silo without replicas.</summary>
    public static ReplicaReads None { get; } = new(static _ => null);

    /// <summary>Returns the limits and permissions for commands.</summary>
    public Func<CommandHost> Commands { get; init; } = static () => CommandHost.Default;

    public long Answered => _counters.Of(LocalReadOutcome.Answered);

    public long Declined => _counters.Of(LocalReadOutcome.Stale);

    /// <summary>Returns the copy for a read of a shard whose primary is elsewhere, or null if the silo has none.</summary>
    public ShardCopy? Find(int shard)
    {
        ShardCopy? copy = findCopy(shard);
        if (copy is not null)
            _recent.Note();
        return copy;
    }

    /// <summary>Counts a read of a copy that <see cref="Find"/> has returned.</summary>
    public void Count(bool isAnswered) => _counters.Count(isAnswered ? LocalReadOutcome.Answered : LocalReadOutcome.Stale);

    /// <inheritdoc cref="RecentCopyReads.Any"/>
    public bool AreWanted(long nowMs) => _recent.Any(nowMs);
}
