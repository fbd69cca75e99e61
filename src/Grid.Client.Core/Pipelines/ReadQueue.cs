using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Client.Pipelines;

/// <summary>The direct reads of one client on one channel. Reads that start while a request is being sent share the next request.</summary>
/// <remarks>
/// Thread-safe. The silo answers every request immediately and in order. A read that it declines, or whose request is lost, goes back to
/// its shard's pipeline, which has the retries. Reads always end in the order in which they started.
/// </remarks>
internal sealed class ReadQueue(OperationDispatcher dispatcher, ShardPipeline[] pipelines, ReadGates gates, IReadChannel channel, int id)
    : IThreadPoolWorkItem
{
    private const int MaxPooledFrames = 16;

    /// <summary>Guards the list of frames and the open frame.</summary>
    private readonly Lock _lock = new();

    /// <summary>Held while reads end, which runs deserializers. Taken before <see cref="_lock"/>.</summary>
    private readonly Lock _settleLock = new();

    // One list, from the oldest frame to the newest. The frames from _unsent on have not been sent.
    private ReadFrame? _oldest;
    private ReadFrame? _unsent;
    private ReadFrame? _newest;
    private ReadFrame? _pool;
    private int _pooled;
    private bool _isSending;

    public int Id => id;

    public IReadChannel Channel => channel;

    /// <summary>Appends a read that has passed its gate.</summary>
    public void Add(in DirectRead read, in Operation data)
    {
        bool wasSending;
        lock (_lock)
        {
            (_unsent is null || _newest!.IsFull ? OpenFrame() : _newest).Add(read, data);
            (wasSending, _isSending) = (_isSending, true);
        }

        if (wasSending)
            return;

        // Sending can end other reads, which a caller that holds a lock must leave to the work queue.
        if (dispatcher.IsOnlyOperation && read.Operation!.CanCompleteInline)
            SendNext();
        else
            dispatcher.Work.QueueSending(this);
    }

    void IThreadPoolWorkItem.Execute() => SendNext();

    /// <summary>Handles the reply to a frame.</summary>
    public void OnReply(ReadFrame frame, ReadOnlySpan<byte> reply, ref IContinuations? continuations)
    {
        lock (_settleLock)
        {
            if (!frame.IsSettled)
            {
                // An older frame that is still here has failed, and the channel is about to report it.
                ReturnSent(before: frame);
                Settle(frame, reply, CompletionRun.In(ref continuations, dispatcher.Work));
            }

            Recycle(frame);
        }
    }

    /// <summary>Handles a frame that was not sent or got no reply. A channel reports those in any order, so this ends them all.</summary>
    public void OnFault(ReadFrame frame)
    {
        lock (_settleLock)
        {
            if (!frame.IsSettled)
                ReturnSent(before: null);
            Recycle(frame);
        }
    }

    /// <summary>Fails the calls whose deadline has passed. Their reads keep their gates until the frame ends.</summary>
    public void Expire(long now)
    {
        // Do not wait for a slow deserializer, except at shutdown.
        if (Volatile.Read(ref _oldest) is null || !_settleLock.TryEnter(now == long.MaxValue ? Timeout.Infinite : 0))
            return;
        CompletionRun? over = null;
        try
        {
            lock (_lock)
            {
                for (ReadFrame? frame = _oldest; frame is not null; frame = frame.Next)
                {
                    if (frame.EarliestDeadlineMs <= now)
                        Expire(frame, now, ref over);
                }
            }
        }
        finally
        {
            _settleLock.Exit();
        }

        over?.StartElsewhere();
    }

    private void Expire(ReadFrame frame, long now, ref CompletionRun? over)
    {
        Trouble? failureReason = now == long.MaxValue ? Trouble.ShuttingDown : null;
        foreach (ref DirectRead read in frame.Reads)
        {
            if (read.Operation is not { IsOver: false } operation || operation.DeadlineMs > now)
                continue;
            read.Operation = null;
            if (operation.Fail(read.Index, PipelineErrors.PastDeadline(operation, read.Shard, false, failureReason)))
                (over ??= CompletionRun.Rent(dispatcher.Work)).Add(operation);
        }
    }

    private ReadFrame OpenFrame()
    {
        ReadFrame frame = _pool ?? new ReadFrame(this);
        (_pool, _pooled) = (frame.Next, Math.Max(_pooled - 1, 0));
        frame.Open(dispatcher.Routing.Version);
        _newest?.Next = frame;
        _oldest ??= frame;
        _unsent ??= frame;
        return _newest = frame;
    }

    /// <summary>Sends one frame and leaves the rest to the work queue, so that a caller never keeps sending the reads of others.</summary>
    private void SendNext()
    {
        ReadFrame frame;
        lock (_lock)
            (frame, _unsent) = (_unsent!, _unsent!.Next);
        dispatcher.Meter.OnSent(frame.Reads.Length, false);
        if (!channel.TrySend(FrameKind.Reads, frame.Request, frame, inline: true))
            OnFault(frame);
        bool hasMore;
        lock (_lock)
            hasMore = _isSending = _unsent is not null;
        if (hasMore)
            dispatcher.Work.QueueSending(this);

        // The client may have been disposed since a call began, and nothing else would fail the call.
        if (dispatcher.IsClosed)
            Expire(long.MaxValue);
    }

    /// <summary>Returns the reads of the sent frames to their pipelines, oldest first.</summary>
    private void ReturnSent(ReadFrame? before)
    {
        while (Volatile.Read(ref _oldest) is { } oldest && oldest != before)
        {
            lock (_lock)
            {
                if (oldest == _unsent)
                    return;
            }

            Settle(oldest, [], completed: null);
        }
    }

    /// <summary>Ends the reads of the oldest frame. Those without a valid result go back to their pipelines.</summary>
    private void Settle(ReadFrame frame, ReadOnlySpan<byte> reply, CompletionRun? completed)
    {
        lock (_lock)
        {
            _oldest = frame.Next;
            if (_oldest is null)
                _newest = null;
        }

        frame.IsSettled = true;
        Span<DirectRead> all = frame.Reads;
        (int operations, long bytes) = (all.Length, frame.Bytes);
        SpanReader results = new(reply);
        DirectReadReader request = new(frame.Request.Span);
        for (int i = 0, decoded = 0; i < all.Length; i++)
        {
            (PendingOperation? operation, int index, int shard, int keySlot) = all[i];
            OperationResult result = ReadResult(ref results);
            if (result.Status != DirectReadReader.Declined && !gates.HasReturned(shard))
            {
                if (dispatcher.IsOffer(operation, result))
                {
                    for (; decoded <= i; decoded++)
                        request.MoveNext();
                    dispatcher.LeasedCache.OnOffered(operation, shard, request.Key, result.Value.Length);
                }

                if (operation is not null && operation.Accept(index, shard, result))
                    completed!.Add(operation);
            }
            else if (operation is { IsOver: false })
            {
                for (; decoded <= i; decoded++)
                    request.MoveNext();
                Operation data = new() { Kind = request.Kind, Key = request.Key };
                pipelines[shard].TakeBack(operation, index, data);
                (operations, bytes) = (operations - 1, bytes - Batch.SizeOf(data));
            }

            if (keySlot >= 0)
                pipelines[shard].Keys.CountDirectRead(keySlot, -1);
            if (gates.Exit(shard))
                pipelines[shard].OnDirectReadsEnded();
        }

        dispatcher.Admission.ReleaseLater(operations, bytes);
    }

    /// <summary>Reads the next result. A missing or corrupt result counts as declined, and so do all later ones.</summary>
    private static OperationResult ReadResult(ref SpanReader results)
    {
        try
        {
            if (results.Remaining > 0)
                return OperationResult.Read(ref results);
        }
        catch (MalformedException)
        {
            results = default;
        }

        return new OperationResult { Status = DirectReadReader.Declined };
    }

    private void Recycle(ReadFrame frame)
    {
        frame.Clear();
        lock (_lock)
        {
            if (_pooled < MaxPooledFrames)
                (frame.Next, _pool, _pooled) = (_pool, frame, _pooled + 1);
        }
    }
}
