using Grid.Formats.Operations;
using Grid.Replication.Sessions;

namespace Grid.Replication.Primary.Execution;

/// <summary>Limits the size of the recorded replies without dropping one that a retry may still need.</summary>
/// <remarks>
/// A client with too many unsettled replies is slowed down to one batch at a time, and each batch settles the one before it. A shard with
/// too many evicts the sessions that no client needs. If that isn't enough, it rejects commands with large replies. So does a shard
/// that exceeds its share of a full <see cref="SessionBudget"/>.
/// </remarks>
internal sealed class ReplyBudget(PrimaryTerm term, ClientOrder clients)
{
    /// <summary>The shard's limit doesn't apply to a reply up to this size. The limit on operations limits their sum.</summary>
    private const int SmallReplyBytes = 256;

    private SessionTable Sessions => term.Copy.Sessions;

    /// <summary>Returns whether a batch must wait until its client has received the replies to its earlier batches.</summary>
    public bool MustWait(in RequestHeader header) =>
        Sessions.ReplyBytes > term.Options.MaxSessionReplyBytes
        && header.Number > header.AcknowledgedBelow
        && Sessions.Find(header.Client)?.Replies?.BytesFrom(header.SettledBelow) > term.Options.MaxSessionReplyBytes;

    /// <summary>Returns a session to evict before a reply is recorded, or null if there is enough space or no session to spare.</summary>
    public ClientSession? FindEvictable(in BatchRun run, int replyBytes)
    {
        if (Sessions.ReplyBytes + replyBytes <= term.Options.ShardReplyBytesTarget && !IsSiloFull(run))
            return null;
        ClientSession? largest = null;
        foreach (ClientSession session in Sessions.Sessions)
        {
            if (session != run.Session && session.Replies?.Bytes > (largest?.Replies!.Bytes ?? SmallReplyBytes)
                && !clients.MayRetry(session.Client, session.Entries[^1].Number, run.Now.MonotonicMs))
            {
                largest = session;
            }
        }

        return largest;
    }

    /// <summary>Returns whether a reply can be recorded. Recording it drops the replies that its client has settled.</summary>
    public bool HasSpace(in BatchRun run, int replyBytes)
    {
        if (replyBytes > 0 && IsSiloFull(run))
            return false;
        long excess = Sessions.ReplyBytes + replyBytes - term.Options.MaxShardReplyBytes;
        return excess <= 0
            || replyBytes <= SmallReplyBytes
            || (run.Session?.Replies is { } own && own.Bytes - own.BytesFrom(run.Header.SettledBelow) >= excess);
    }

    /// <summary>Only the replies to other clients count, because a client must be able to replace its own.</summary>
    private bool IsSiloFull(in BatchRun run) =>
        term.Copy.SessionBudget?.IsExceededByReplies(Sessions.ReplyHeapBytes - (run.Session?.Replies?.HeapBytes ?? 0)) is true;
}
