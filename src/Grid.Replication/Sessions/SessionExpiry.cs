using Grid.Replication.Time;

namespace Grid.Replication.Sessions;

/// <summary>Ends a copy's sessions when their clients close, after their lifetime, and when the silo's budget is exceeded.</summary>
/// <remarks>
/// Each copy decides for itself, without a mutation, because <see cref="SessionTable.End"/> is safe at any time. A copy therefore also
/// stays within the budget while it loads. Only the copy's owner uses this type.
/// </remarks>
internal sealed class SessionExpiry(SessionTable table, SessionBudget budget)
{
    private const int SweepsPerLifetime = 60;

    /// <summary>A longer gap between ticks is a pause or an outage. Clients could not retry, so it doesn't count as idle time.</summary>
    private const int MaxTickMs = 2 * UpkeepSchedule.PeriodMs;

    /// <summary>Ending a smaller session frees little, so the larger ones end first.</summary>
    private const int LargeSessionBytes = 1 << 10;

    private SessionUsage _reported;
    private long? _tickedAtMs;

    /// <summary>The time for which the copy has been a primary or has followed one.</summary>
    private long _clockMs;
    private long _sweptAtMs;
    private long _closedPosition;
    private long _closedPositionAtSweep;

    public SessionBudget Budget => budget;

    private bool IsOverBudget => budget.IsExceededBy(table.RecordBytes);

    /// <summary>Returns whether a session is only a marker, and its client has closed or has not written recently.</summary>
    public bool IsEvictable(ClientSession session) =>
        session.HasEnded && (session.IsClosed || _clockMs - session.IdleSinceMs >= budget.ShortLifetimeMs);

    /// <summary>Runs the timed work. Call this about once a second, or more often.</summary>
    public void Tick(long nowMs)
    {
        _clockMs += Math.Clamp(nowMs - (_tickedAtMs ?? nowMs), 0, MaxTickMs);
        _tickedAtMs = nowMs;
        CloseFrom(ref _closedPosition);
        Report();
        long sinceSweepMs = _clockMs - _sweptAtMs;
        if (sinceSweepMs < budget.LifetimeMs / SweepsPerLifetime && !(IsOverBudget && sinceSweepMs >= Ticks.RestMs))
            return;
        _sweptAtMs = _clockMs;

        // A replica may have applied a client's first write only after the notice.
        CloseFrom(ref _closedPositionAtSweep);
        EndIdle();
        Shrink(sparesReplies: true);
    }

    /// <summary>Enforces the budget after a part of a snapshot or of the journal, whose sessions can be of any age.</summary>
    public void OnLoaded() => Shrink(sparesReplies: false);

    /// <summary>Updates the copy's usage in the budget.</summary>
    public void Report() => Report(new SessionUsage(table.Count, table.RecordBytes, table.ReplyHeapBytes));

    /// <summary>Removes a freed copy from the budget.</summary>
    public void Release() => Report(default);

    /// <summary>The primary limits only the size of replies, so one small reply must not protect the records of a bulk write.</summary>
    private static bool IsMostlyReplies(ClientSession session) =>
        session.Replies is { Count: > 0 } replies && (session.RecordBytes < LargeSessionBytes || 4 * replies.Count >= session.Count);

    private void CloseFrom(ref long position)
    {
        while (budget.Closed.TryRead(ref position, out ulong client))
        {
            if (table.Find(client) is { } session)
                table.Close(session);
        }
    }

    private void EndIdle()
    {
        if (table.RecordBytes == 0)
            return;
        bool isAboveTarget = budget.RecordBytes > budget.TargetRecordBytes;
        int lifetimeMs = isAboveTarget ? budget.ShortLifetimeMs : budget.LifetimeMs;
        foreach (ClientSession session in table.Sessions)
        {
            session.IdleSinceMs = Math.Min(session.IdleSinceMs, _clockMs);
            if (_clockMs - session.IdleSinceMs >= lifetimeMs)
                table.End(session);
            else if (isAboveTarget)
                table.TrimExcess(session);
        }
    }

    /// <summary>A reply can have the only copy of a popped element, so it is dropped last or not at all.</summary>
    private void Shrink(bool sparesReplies)
    {
        Report();
        if (!IsOverBudget)
            return;
        IEnumerable<ClientSession> candidates = table.Sessions
            .Where(static session => !session.HasEnded)
            .OrderBy(static session => (session.HasReplies, session.RecordBytes < LargeSessionBytes, session.UsedAt));
        foreach (ClientSession session in candidates)
        {
            if (!IsOverBudget)
                return;
            if (sparesReplies && IsMostlyReplies(session))
                continue;
            session.IdleSinceMs = Math.Min(session.IdleSinceMs, _clockMs);
            table.End(session);
            Report();
        }
    }

    private void Report(in SessionUsage usage)
    {
        if (usage == _reported)
            return;
        budget.Update(_reported, usage);
        _reported = usage;
    }
}
