using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>Holds the messages of transactions until their sender has released its lock and handled the rest of its read.</summary>
/// <remarks>Thread-safe. One thread at a time delivers the messages: the sender at the end of its <see cref="FlushScope"/>, or the pool.</remarks>
/// <param name="receiver">Delivers the messages for one shard. It may add further ones.</param>
/// <param name="work">Delivers the messages that were added outside a scope.</param>
internal sealed class MessageQueue(MessageBatch.Receiver receiver, IWorkQueue work) : IFlushable, IThreadPoolWorkItem
{
    /// <summary>The size of the waiting messages from which further ones are dropped. Their senders repeat them.</summary>
    private const int MaxWaitingBytes = 64 << 20;

    /// <summary>How often one thread delivers the messages that the previous ones have caused, before it returns to its own work.</summary>
    private const int MaxRounds = 8;

    private RoundQueue<MessageBatch> _rounds = new();

    bool IFlushable.FeedsOthers => true;

    public void Add(int shard, ReadOnlySpan<byte> message)
    {
        lock (_rounds.Lock)
        {
            if (_rounds.Waiting.Bytes > MaxWaitingBytes)
                return;
            _rounds.Waiting.Add(shard, message);
            if (!_rounds.TrySchedule())
                return;
        }

        if (!FlushScope.TryDefer(this))
            work.QueueNext(this);
    }

    public void Flush()
    {
        using FlushScope scope = FlushScope.Begin();
        for (int round = 0; round < MaxRounds; round++)
        {
            lock (_rounds.Lock)
            {
                if (!_rounds.ContinueIf(!_rounds.Waiting.IsEmpty))
                    return;
                _rounds.Advance();
            }

            _rounds.Running.Drain(receiver);
        }

        work.Queue(this);
    }

    void IThreadPoolWorkItem.Execute() => Flush();
}
