using Grid.Replication.Sessions;

namespace Grid.Replication.Primary.Execution;

/// <summary>Chooses the sessions and operations to forget at the limits on their numbers, without dropping a reply that is needed.</summary>
/// <remarks>
/// The reply to a pop has the only copy of its elements until the client settles it. To keep such a reply, the table exceeds a limit by a
/// fixed reserve. When that is used up too, the shard rejects the writes that would add to the table.
/// </remarks>
internal sealed class SessionRetention(PrimaryTerm term, ClientOrder clients)
{
    /// <summary>A search visits every session, so one that has found nothing is not repeated for each write.</summary>
    private const int SearchPauseMs = 100;
    private const int MarkerSearchPauseMs = 1000;

    private long _nextSearchMs = long.MinValue;
    private long _nextMarkerSearchMs = long.MinValue;

    private SessionTable Sessions => term.Copy.Sessions;

    /// <summary>Whether the reserve of sessions is used up.</summary>
    public bool HasMaxSessions => Sessions.Count - term.Options.SessionsMax >= term.Options.MaxExtraSessions;

    /// <summary>Whether the reserve of operations is used up.</summary>
    public bool HasMaxEntries => Sessions.Entries - term.Options.SessionEntriesTotalMax >= term.Options.MaxExtraSessionEntries;

    /// <summary>Returns the session of another client to evict, or null if all must stay.</summary>
    /// <param name="run">The batch that needs room.</param>
    /// <param name="isUrgent">Whether the reserve is used up.</param>
    /// <param name="needsRecords">Whether the room is for an operation, so that evicting an ended session would not help.</param>
    public ClientSession? FindEvictable(in BatchRun run, bool isUrgent, bool needsRecords)
    {
        ClientSession? own = run.Session;
        long nowMs = run.Now.MonotonicMs;
        if (!isUrgent && nowMs < _nextSearchMs)
            return null;
        if (Sessions.Idlest(own, needsRecords) is not { } idlest)
            return null;
        if (!HasNeededReply(idlest, nowMs))
            return idlest;

        // The other sessions were used more recently, so one that may still be retried is spared for as long as the reserve lasts.
        ClientSession? spare = Sessions.Sessions
            .Where(session => session != own && !HasNeededReply(session, nowMs) && (isUrgent || !MayBeRetried(session, nowMs)))
            .Where(session => !(needsRecords && session.HasEnded))
            .MinBy(static session => session.UsedAt);
        if (spare is null)
            _nextSearchMs = nowMs + SearchPauseMs;
        return spare;
    }

    /// <inheritdoc cref="ClientOrder.ForgetIdle"/>
    public void ForgetIdleClients(long nowMs)
    {
        if (term.Copy.SessionBudget is { } budget)
            clients.ForgetIdle(nowMs, budget.LifetimeMs);
    }

    /// <summary>Returns an ended session to evict, or null if there is none or the shard is within its share of the budget.</summary>
    public ClientSession? FindExcessMarker(long nowMs)
    {
        if (term.Copy.SessionExpiry is not { } expiry || Sessions.Count <= expiry.Budget.MarkersPerCopy || nowMs < _nextMarkerSearchMs)
            return null;
        if (Sessions.Idlest(except: null) is { } idlest && expiry.IsEvictable(idlest))
            return idlest;
        _nextMarkerSearchMs = nowMs + MarkerSearchPauseMs;
        return null;
    }

    /// <summary>Gets a session's floor for its next operation. Returns false if the session is full and can't drop any.</summary>
    /// <param name="session">The session.</param>
    /// <param name="settledBelow">The number below which its client needs no record.</param>
    /// <param name="floor">The number below which the session drops its operations.</param>
    public bool TryGetFloor(ClientSession session, long settledBelow, out long floor)
    {
        floor = Math.Max(settledBelow, session.FloorFor(term.Options.SessionEntriesMax - 1));
        if (floor == settledBelow || session.Replies?.FirstNumberFrom(settledBelow) is not { } needed || needed >= floor)
            return true;
        floor = needed;
        return session.Count - term.Options.SessionEntriesMax < term.Options.MaxExtraSessionEntries || session.HasEntryBelow(floor);
    }

    private bool HasNeededReply(ClientSession session, long nowMs) =>
        session.Replies?.LastNumber is { } number && clients.MayRetry(session.Client, number, nowMs);

    private bool MayBeRetried(ClientSession session, long nowMs) =>
        session.Entries is [.., var last] && clients.MayRetry(session.Client, last.Number, nowMs);
}
