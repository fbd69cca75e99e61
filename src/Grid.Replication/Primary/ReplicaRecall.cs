using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Makes commits wait for a demoted replica that should rejoin. It needs the committed offset to join, and under steady writes it would
/// never reach that while faster members advance it.
/// </summary>
internal sealed class ReplicaRecall(InSyncSet inSync, LinkTable links)
{
    private const long NeverMs = long.MinValue / 2;

    /// <summary>A replica that fails to catch up delays commits for at most one part in this many of the time.</summary>
    private const int RecallPeriods = 10;

    private PrimaryLink? _recalled;
    private long _recalledAtMs = NeverMs;

    /// <summary>The highest offset that may be committed.</summary>
    public long CommitLimit => _recalled?.Acknowledged ?? long.MaxValue;

    private int MaxRecallMs => inSync.Options.ReplicaTimeoutMs / 3;

    /// <summary>Starts or ends a recall. Call this on every tick.</summary>
    /// <returns>True if a recall has ended, so that commits may advance.</returns>
    public bool Update(Instant now)
    {
        PrimaryLink? wanted = FindReplicaToRecall(now);
        long elapsedMs = now.MonotonicMs - _recalledAtMs;
        if (_recalled is not null && (wanted != _recalled || elapsedMs >= MaxRecallMs))
        {
            if (inSync.IsRequired(_recalled.Copy))
                _recalledAtMs = NeverMs;
            _recalled = null;
            return true;
        }

        if (wanted is not null && elapsedMs >= (long)RecallPeriods * MaxRecallMs)
        {
            _recalled = wanted;
            _recalledAtMs = now.MonotonicMs;
        }

        return false;
    }

    private PrimaryLink? FindReplicaToRecall(Instant now)
    {
        if (inSync.Demotion is null || !links.TryFind(inSync.Demotion.Silo, out PrimaryLink? link) || inSync.IsRequired(link.Copy))
            return null;
        return inSync.Required.Length < inSync.Options.Replicas && inSync.MayJoin(link, mustHave: 0, now) ? link : null;
    }
}
