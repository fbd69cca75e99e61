using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Slows the writes of a shard whose in-sync copies are all on draining silos, if the writes keep its successor from catching up. The
/// successor is the most advanced replica on a silo that stays.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class DrainThrottle(PrimaryTerm term, LinkTable links, ReplicaTargets targets, LogRetention retention, ReplicaJoins joins)
{
    private PrimaryLink? _successor;

    /// <summary>The end of the log and the successor's offset when it fell far behind, or null if it is close.</summary>
    private (long LogEnd, long Acknowledged)? _slowedAt;

    /// <summary>Whether a write may be appended now.</summary>
    public bool AdmitsWrite => _successor is null || (IsWithinBudget(_successor) && IsGaining(_successor));

    /// <summary>Selects the successor, and starts or stops slowing the writes.</summary>
    public void Tick(Instant now)
    {
        PrimaryLink? successor = term.InSync.AreAllDraining ? FindSuccessor() : null;
        if (successor is null || !joins.IsFarBehind(successor, now))
            _slowedAt = null;
        else if (_slowedAt is null || successor != _successor)
            _slowedAt = (term.LogEnd, successor.Acknowledged);
        _successor = successor;
    }

    private PrimaryLink? FindSuccessor() =>
        links.Where(link => link.Pins && !targets.IsAvoided(link.Silo)).MaxBy(static link => (link.Acknowledged, link.NextOffset));

    /// <summary>Writes pause well before the link would be closed, because its sync would then start over.</summary>
    private bool IsWithinBudget(PrimaryLink link) => term.Copy.Log.BytesFrom(link.NextOffset) <= retention.BudgetOf(link.Silo) / 2;

    /// <summary>One mutation is admitted for every two that the successor acknowledges, which halves its lag in each round.</summary>
    private bool IsGaining(PrimaryLink link) =>
        _slowedAt is not { } at || 2 * (term.LogEnd - at.LogEnd) <= link.Acknowledged - at.Acknowledged;
}
