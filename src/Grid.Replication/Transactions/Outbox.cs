using Grid.Formats.Buffers;
using Grid.Formats.Transactions;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Replication.Transactions;

/// <summary>Sends a primary's messages to other shards. A message that makes a promise waits as a reply to a client does.</summary>
internal sealed class Outbox(PrimaryTerm term, WaitingReplies replies)
{
    private readonly ReusableBuffer _buffer = new();

    /// <summary>Null if the shard takes part in no transactions.</summary>
    public IShardMessenger? Messenger { get; set; }

    /// <summary>Whether every in-sync copy has a working disk.</summary>
    public bool CanPersist => term.InSync.FindDiskless(term.Copy.Persisted) is null;

    public void Send(int shard, in TransactionMessage message)
    {
        (message with { Sender = term.Copy.Shard }).Write(_buffer.Buffer);
        Messenger?.Send(shard, _buffer.Buffer.Span);
        _buffer.Clear();
    }

    /// <summary>
    /// Sends a message once an offset is committed, one disk has flushed the log and the lease is held, so that every later primary knows
    /// what this one knew, even after a power failure. For a persisted transaction, all disks must have the log, unless one is missing.
    /// </summary>
    /// <param name="shard">The receiver.</param>
    /// <param name="message">The message. It is dropped if the wait fails, and the protocol's timers repeat it.</param>
    /// <param name="offset">The highest offset that the message depends on.</param>
    /// <param name="now">The current time.</param>
    /// <param name="needsReplicas">Whether enough copies must be in sync when the offset commits.</param>
    public void SendWhenDurable(int shard, in TransactionMessage message, long offset, Instant now, bool needsReplicas = false)
    {
        if (Hold(shard, message, needsReplicas) is not { } pending)
            return;
        if (message.IsPersisted && CanPersist)
            replies.ReplyWhenPersisted(pending, offset, now);
        else
            replies.ReplyWhenCommitted(term.FlushGate.Request(pending, now), offset, now);
    }

    /// <summary>Like <see cref="SendWhenDurable"/> without the disks, for a message on which no change of another shard can depend.</summary>
    public void SendWhenCommitted(int shard, in TransactionMessage message, long offset, Instant now)
    {
        if (Hold(shard, message, needsReplicas: false) is { } pending)
            replies.ReplyWhenCommitted(pending, offset, now);
    }

    /// <summary>Sends a message that leads to a validation, once no replica can answer a read without the mutations up to an offset.</summary>
    public void SendWhenVisible(int shard, in TransactionMessage message, long offset, Instant now)
    {
        if (term.ReadLeases.TryRequire(offset, now))
            Send(shard, message);
        else
            SendWhenCommitted(shard, message, offset, now);
    }

    /// <summary>Encodes a message that must wait, or returns null if it is dropped.</summary>
    private PendingReply? Hold(int shard, in TransactionMessage message, bool needsReplicas)
    {
        if (Messenger is null || replies.Count >= term.Options.RepliesWaitingMax)
            return null;
        PooledBuffer bytes = PooledBuffer.Rent(TransactionMessage.MaxHeadBytes + message.Body.Length);
        (message with { Sender = term.Copy.Shard }).Write(bytes);
        return new PendingReply(new Recipient(Messenger, shard), bytes, Writes: false, needsReplicas, NeedsLease: true);
    }

    /// <summary>The token of a message in <see cref="WaitingReplies"/>.</summary>
    internal sealed class Recipient(IShardMessenger messenger, int shard)
    {
        /// <summary>Sends a message and releases it.</summary>
        public void Send(PooledBuffer message)
        {
            messenger.Send(shard, message.Span);
            message.Release();
        }
    }
}
