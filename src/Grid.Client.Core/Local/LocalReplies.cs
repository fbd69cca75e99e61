using Grid.Formats.Buffers;
using Grid.Transport;

namespace Grid.Client.Local;

/// <summary>Delivers the replies to a client inside a silo, and resumes their callers together. Thread-safe.</summary>
/// <remarks>Replies arrive under a shard's lock or on a socket thread, where the application's code must not run.</remarks>
/// <param name="work">Runs the work item.</param>
/// <param name="waitsForScope">Whether the delivery waits for the <see cref="FlushScope"/> of the thread that adds replies.</param>
internal sealed class LocalReplies(IWorkQueue work, bool waitsForScope) : ILocalReplies, IThreadPoolWorkItem, IFlushable
{
    private RoundQueue<List<(IReplyReceiver Receiver, PooledBuffer Reply)>> _replies = new();

    /// <summary>Passes a reply to its receiver on the calling thread, and releases it.</summary>
    public static void Deliver(IReplyReceiver receiver, PooledBuffer reply, ref IContinuations? continuations)
    {
        receiver.OnReply(reply.Span, ref continuations);
        reply.RecycleReceived();
    }

    public void Add(IReplyReceiver receiver, PooledBuffer reply) => Add([(receiver, reply)]);

    /// <summary>Queues a copy of a reply for delivery.</summary>
    public void AddCopy(IReplyReceiver receiver, ReadOnlySpan<byte> reply)
    {
        PooledBuffer copy = PooledBuffer.RentReceived(reply.Length);
        reply.CopyTo(copy.WritableSpan);
        Add(receiver, copy);
    }

    /// <summary>Queues replies for delivery.</summary>
    public void Add(ReadOnlySpan<(IReplyReceiver Receiver, PooledBuffer Reply)> replies)
    {
        if (!_replies.Add(replies))
            return;
        if (!waitsForScope || !FlushScope.TryDefer(this))
            work.Queue(this);
    }

    void IFlushable.Flush() => work.Queue(this);

    void IThreadPoolWorkItem.Execute()
    {
        IContinuations? continuations = null;
        foreach ((IReplyReceiver receiver, PooledBuffer reply) in _replies.BeginRound())
            Deliver(receiver, reply, ref continuations);

        // The callers may block, so the next round must not depend on this thread.
        if (_replies.EndRound())
            work.Queue(this);
        continuations?.Start();
    }
}
