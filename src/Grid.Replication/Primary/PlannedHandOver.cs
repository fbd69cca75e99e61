using Grid.Replication.CommandStream;
using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>The outcome of <see cref="PlannedHandOver.Advance"/>.</summary>
internal enum HandOverOutcome
{
    /// <summary>No handover has ended.</summary>
    None,

    /// <summary>The primary must step down.</summary>
    Surrendered,

    /// <summary>The term continues, and the primary must execute the held requests.</summary>
    Aborted,
}

/// <summary>The planned end of a term.</summary>
/// <remarks>
/// The primary seals: it holds new requests instead of executing them. It waits until everything is committed and every reply is sent, so
/// the receiver has the last mutation. It then surrenders and serves nothing more, which voids its lease early. The receiver takes over by
/// the usual compare-and-set. Before surrendering, the primary can abort without any visible effect.
/// </remarks>
internal sealed class PlannedHandOver(PrimaryTerm term, LinkTable links, WaitingReplies replies, LinkSender sender)
{
    /// <summary>A demoted or draining silo may stay sealed this many times longer, because the shard must leave it.</summary>
    public const int UrgentSealFactor = 4;

    /// <summary>The limit for the factor, which doubles whenever a seal is too short for the round trip or the uncommitted writes.</summary>
    public const int MaxSealFactor = 16;

    private CopyName _receiver;
    private long _askedAtMs;
    private long _sealedAtMs;
    private long _sealedAtOffset;
    private (long Committed, long AtMs) _progress;
    private int _retryFactor = 1;

    /// <summary>Whether a handover is in progress.</summary>
    public bool IsPending { get; private set; }

    /// <summary>Whether requests must be held.</summary>
    public bool IsSealed { get; private set; }

    /// <summary>Describes the surrender, for the log and for rejected requests.</summary>
    public string SurrenderDetails => $"Shard {term.Copy.Shard} was handed over to {_receiver} at {term.Epoch}:{term.LogEnd}.";

    private bool IsUrgent => term.InSync.IsDraining || term.InSync.IsDemoted(term.Copy.Name.Silo);

    private int SealFactor => Math.Min(_retryFactor * (IsUrgent ? UrgentSealFactor : 1), MaxSealFactor);

    private int MaxSealedMs => term.Options.SealedMs * SealFactor;

    /// <summary>Starts a handover to the in-sync copy on a silo.</summary>
    /// <returns>The reason why the handover cannot start, or null if it started.</returns>
    public string? Begin(string silo, Instant now)
    {
        if (IsPending)
            return $"Shard {term.Copy.Shard} is already being handed over to {_receiver}.";
        _receiver = term.InSync.Record.Members.FirstOrDefault(member => member.Silo == silo);
        if (_receiver == default)
            return $"Silo {silo} has no in-sync replica of shard {term.Copy.Shard}.";
        _askedAtMs = now.MonotonicMs;
        IsPending = true;
        term.ReadLeases.Suspend(now);
        return null;
    }

    /// <summary>Returns whether the primary is sealed, but still has time to let open transactions end.</summary>
    public bool IsInGracePeriod(Instant now) => IsSealed && now.MonotonicMs - _sealedAtMs < MaxSealedMs / 2;

    /// <summary>Seals once the receiver is healthy, and no record change or read lease is left, then surrenders or aborts.</summary>
    public HandOverOutcome Advance(bool hasOpenTransactions, Instant now)
    {
        if (!IsPending || term.IsOver)
            return HandOverOutcome.None;
        links.TryFind(_receiver.Silo, out PrimaryLink? link);
        bool isWell = link is { Phase: LinkPhase.Online } && link.Copy == _receiver && term.InSync.Record.Names(link.Copy);
        if (!IsSealed && !(isWell && TrySeal(now)))
        {
            bool isOverdue = now.MonotonicMs - _askedAtMs >= term.Options.HandOverMs;
            return isOverdue ? Abort($"{_receiver} is not in sync, or the lease is not held") : HandOverOutcome.None;
        }

        if (hasOpenTransactions && IsInGracePeriod(now))
            return HandOverOutcome.None;
        if (isWell && link!.Acknowledged == term.LogEnd && term.Committed == term.LogEnd && replies.Count == 0)
            return Surrender();
        NoteProgress(now);
        if (now.MonotonicMs - _progress.AtMs >= MaxSealedMs)
            return TimeOut();
        return HandOverOutcome.None;
    }

    /// <summary>Ends any handover because the term ends.</summary>
    public void Cancel(string reason)
    {
        if (IsPending)
            End(surrendered: false, reason);
    }

    private bool TrySeal(Instant now)
    {
        if (term.InSync.Proposed is not null || !term.HoldsLease(now) || term.ReadLeases.HasHolders)
            return false;
        IsSealed = true;
        _sealedAtMs = now.MonotonicMs;
        _sealedAtOffset = term.LogEnd;
        _progress = (term.Committed, now.MonotonicMs);
        sender.Flush(now);
        return true;
    }

    /// <summary>A draining primary stays sealed while its earlier writes are committing, because new ones would only queue up again.</summary>
    private void NoteProgress(Instant now)
    {
        if (term.InSync.IsDraining && term.Committed > _progress.Committed && _progress.Committed < _sealedAtOffset)
            _progress = (term.Committed, now.MonotonicMs);
    }

    private HandOverOutcome Surrender()
    {
        term.Copy.FreshUntilMs = long.MinValue;
        End(surrendered: true, SurrenderDetails);
        return HandOverOutcome.Surrendered;
    }

    private HandOverOutcome TimeOut()
    {
        _retryFactor = Math.Min(2 * _retryFactor, MaxSealFactor);
        return Abort($"{_receiver} did not receive the last mutations in time");
    }

    private HandOverOutcome Abort(string reason)
    {
        End(surrendered: false, reason);
        return HandOverOutcome.Aborted;
    }

    private void End(bool surrendered, string details)
    {
        IsPending = false;
        IsSealed = false;
        term.ReadLeases.Resume();
        term.Output.EndHandOver(_receiver, surrendered, details);
    }
}
