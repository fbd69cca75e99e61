using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Brings replicas up to the committed offset, which they need to join the in-sync set. Under steady writes, that offset is always a round
/// trip ahead. So once a replica is as close as it can get, commits wait for it, as they will when it is a member.
/// </summary>
/// <remarks>Waiting only delays commits, so no decision of this type can lose a write. Not thread-safe.</remarks>
internal sealed class ReplicaJoins(PrimaryTerm term, LinkTable links)
{
    private readonly List<CatchUp> _joining = [];

    /// <summary>The highest offset that may be committed.</summary>
    public long CommitLimit { get; private set; } = long.MaxValue;

    /// <summary>Whether commits wait for a replica that is not in the required set yet.</summary>
    public bool AwaitsReplica => CommitLimit != long.MaxValue;

    /// <summary>Returns whether a replica lags so much that commits must not wait for it.</summary>
    public bool IsFarBehind(PrimaryLink link, Instant now) => Find(link) is { } joining && IsFarBehind(joining, now);

    /// <summary>Handles an acknowledgement of an online replica.</summary>
    public void OnAcknowledged(PrimaryLink link, Instant now)
    {
        if (Find(link) is { } joining)
            joining.OnAcknowledged(term.LogEnd, now);
        else if (!term.InSync.IsRequired(link))
            _joining.Add(new CatchUp(link, term.LogEnd, now));
        Update(now);
    }

    /// <summary>Starts and ends the waits. Call this on every tick.</summary>
    /// <returns>True if <see cref="CommitLimit"/> has risen.</returns>
    public bool Update(Instant now)
    {
        long before = CommitLimit;
        long limit = long.MaxValue;
        for (int i = _joining.Count - 1; i >= 0; i--)
        {
            CatchUp joining = _joining[i];
            if (!links.Contains(joining.Link) || term.InSync.IsRequired(joining.Link))
            {
                _joining.RemoveAt(i);
                continue;
            }

            joining.IsAwaited = ShouldAwait(joining, now);
            if (joining.IsAwaited)
                limit = Math.Min(limit, joining.Link.Acknowledged);
        }

        CommitLimit = limit;
        return limit > before;
    }

    /// <summary>A wait is bounded, because a replica that stops acknowledging soon counts as far behind.</summary>
    private bool ShouldAwait(CatchUp joining, Instant now)
    {
        InSyncSet inSync = term.InSync;
        if (!inSync.HasVacancyFor(joining.Link) || !inSync.MayJoin(joining.Link, term.EpochStart, now) || IsFarBehind(joining, now))
            return false;
        return joining.IsAwaited || joining.HasConverged || (joining.IsMeasured && inSync.AreAllDraining);
    }

    private bool IsFarBehind(CatchUp joining, Instant now) => joining.LagMs(now) > term.Options.ReplicaTimeoutMs / 2;

    private CatchUp? Find(PrimaryLink link)
    {
        foreach (CatchUp joining in _joining)
        {
            if (joining.Link == link)
                return joining;
        }

        return null;
    }
}
