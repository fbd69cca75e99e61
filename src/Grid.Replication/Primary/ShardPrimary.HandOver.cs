using Grid.Replication.Records;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <content>
/// Handover, the planned end of a term. The primary seals: it holds new requests instead of executing them. It waits until everything is
/// committed and every reply is sent, so the receiver has the last mutation. It then surrenders and serves nothing more, which voids its
/// lease early. The receiver takes over by the usual compare-and-set. Before surrendering, the primary can abort without any visible
/// effect.
/// </content>
public sealed partial class ShardPrimary
{
    /// <summary>A demoted silo may stay sealed this many times longer, because its last commits are slow too.</summary>
    internal const int DemotedSealFactor = 4;

    private readonly HeldRequests _held;
    private PendingHandOver? _handOver;

    /// <summary>Whether requests are being held for a handover.</summary>
    public bool IsSealed => _handOver is { SealedAtMs: not null };

    private int MaxSealedMs => _term.Options.SealedMs * (_inSync.IsDemoted(_copy.Name.Silo) ? DemotedSealFactor : 1);

    /// <summary>Starts a handover to the in-sync copy on a silo. <see cref="IPrimaryOutput.EndHandOver"/> reports the outcome.</summary>
    /// <returns>The reason why the handover cannot start, or null if it started.</returns>
    public string? HandOver(string silo, Instant now)
    {
        if (!IsStillPrimary())
            return $"Shard {_copy.Shard} has another primary.";
        if (_handOver is not null)
            return $"Shard {_copy.Shard} is already being handed over to {_handOver.Receiver}.";
        CopyName receiver = Record.Members.FirstOrDefault(member => member.Silo == silo);
        if (receiver == default)
            return $"Silo {silo} has no in-sync replica of shard {_copy.Shard}.";
        _handOver = new PendingHandOver(receiver, now.MonotonicMs);
        AdvanceHandOver(now);
        return null;
    }

    /// <summary>Seals once the receiver is healthy and no record change is in flight, then surrenders or aborts.</summary>
    private void AdvanceHandOver(Instant now)
    {
        if (_handOver is not { } handOver || _down)
            return;
        _links.TryFind(handOver.Receiver.Silo, out PrimaryLink? link);
        bool isWell = link is { Phase: LinkPhase.Online } && link.Copy == handOver.Receiver && Record.Names(link.Copy);
        if (handOver.SealedAtMs is not { } sealedAtMs)
        {
            if (isWell && ProposedRecord is null && HoldsLease(now))
            {
                handOver.SealedAtMs = now.MonotonicMs;
                Flush(now);
                AdvanceHandOver(now);
            }
            else if (now.MonotonicMs - handOver.AskedAtMs >= _term.Options.HandOverMs)
            {
                Unseal($"{handOver.Receiver} is not in sync, or the lease is not held", now);
            }
        }
        else if (IsFinishingTransactions(now))
        {
            return;
        }
        else if (isWell && link!.Acknowledged == LogEnd && Committed == LogEnd && RepliesWaiting == 0)
        {
            Surrender(handOver.Receiver);
        }
        else if (now.MonotonicMs - sealedAtMs >= MaxSealedMs)
        {
            Unseal($"{handOver.Receiver} did not receive the last mutations in time", now);
        }
    }

    private void Surrender(CopyName receiver)
    {
        string details = $"Shard {_copy.Shard} was handed over to {receiver} at {_epoch}:{LogEnd}.";
        _handOver = null;
        _copy.FreshUntilMs = long.MinValue;
        _output.EndHandOver(receiver, surrendered: true, details);
        StepDown(details);
    }

    /// <summary>Aborts the handover and executes the held requests in arrival order.</summary>
    private void Unseal(string reason, Instant now)
    {
        CopyName receiver = _handOver!.Receiver;
        _handOver = null;
        _output.EndHandOver(receiver, surrendered: false, reason);
        _held.ExecuteAll(this, now);
    }

    /// <summary>Ends any handover when the term ends, and rejects the held requests as not applied.</summary>
    private void EndHandOver(string reason)
    {
        if (_handOver is { } failed)
        {
            _handOver = null;
            _output.EndHandOver(failed.Receiver, surrendered: false, reason);
        }

        _held.RefuseAll(reason);
    }

    private sealed class PendingHandOver(CopyName receiver, long askedAtMs)
    {
        public CopyName Receiver { get; } = receiver;

        public long AskedAtMs { get; } = askedAtMs;

        public long? SealedAtMs { get; set; }
    }
}
