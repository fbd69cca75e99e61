using Grid.Formats.Buffers;
using Grid.Replication.Pairs;

namespace Grid.Silo.Pairs;

/// <summary>Sends batched replication calls to one other silo and retries those that fail.</summary>
/// <remarks>
/// Thread-safe. Never waits or invokes callbacks under its lock. It has no timer: new items, responses and retry delays drive it.
/// </remarks>
/// <param name="carry">Sends a call and returns whether it was answered. It must have a timeout and must not throw.</param>
/// <param name="time">The clock.</param>
/// <param name="isOver">Returns whether this silo has stopped, which ends retries.</param>
/// <param name="flush">Called when items may be queued. It must call <see cref="Flush"/> immediately or soon.</param>
/// <param name="isDirect">Returns whether a call only writes to a connection, so that it can be sent inline.</param>
internal sealed class PairLine(Func<PairCall, Task<bool>> carry, TimeProvider time, Func<bool> isOver, Action flush, Func<bool> isDirect) : IThreadPoolWorkItem
{
    /// <summary>The round trip of a larger call says more about its own size than about the network's queues.</summary>
    private const int MaxProbeBytes = 64 << 10;

    private readonly Lock _lock = new();
    private readonly PairQueue _queue = new(new PairBounds());
    private readonly SnapshotPacer _pacer = new();
    private int _links;
    private bool _isSending;
    private bool _hasNew;

    private TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Whether any link uses the line.</summary>
    public bool IsInUse => Volatile.Read(ref _links) > 0;

    /// <summary>Adds a link.</summary>
    public void Open()
    {
        lock (_lock)
            _links++;
    }

    /// <summary>Removes a link and discards its queued items.</summary>
    /// <returns>True if it was the last link.</returns>
    public bool Close(CommandLink link)
    {
        bool isLast;
        bool begins;
        lock (_lock)
        {
            _queue.End(link);
            isLast = --_links == 0;
            begins = Begins();
        }

        if (begins)
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        return isLast;
    }

    /// <summary>
    /// Queues an item until the next <see cref="Flush"/> at the latest, and takes over its reference. Completes when there is capacity for
    /// more.
    /// </summary>
    public Task SendAsync(CommandLink link, PooledBuffer item)
    {
        Task room;
        lock (_lock)
            room = _queue.Add(link, item) ? Task.CompletedTask : link.WhenCapacityAsync();
        Volatile.Write(ref _hasNew, true);
        return room;
    }

    /// <summary>Sends the queued items. Call this after releasing the copy's lock, when there is nothing more to add.</summary>
    public void Flush()
    {
        if (!Volatile.Read(ref _hasNew))
            return;
        Volatile.Write(ref _hasNew, false);
        bool begins;
        lock (_lock)
            begins = Begins();
        if (!begins)
            return;
        if (!isDirect() || ExecutionContext.IsFlowSuppressed())
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            return;
        }

        // Do not flow the first request's execution context into this and later calls.
        using (ExecutionContext.SuppressFlow())
            Execute();
    }

    /// <summary>Returns the size of the next snapshot piece for this silo. See <see cref="SnapshotPacer"/>.</summary>
    public int NextPieceBytes(int chunkBytes)
    {
        lock (_lock)
            return _pacer.NextPieceBytes(chunkBytes, Now);
    }

    /// <summary>Sends all calls that are ready.</summary>
    public void Execute()
    {
        while (Take() is { } call)
            _ = CarryAsync(call);
    }

    private async Task CarryAsync(PairCall call)
    {
        if (await carry(call).ConfigureAwait(false))
        {
            TimeSpan now = Now;
            lock (_lock)
            {
                if (call.Bytes <= MaxProbeBytes)
                    _pacer.OnAnswered(now - call.BeganAt, call.HasWrites, now);
                _queue.OnAnswered(call);
            }
        }
        else
        {
            await RepeatAsync(call).ConfigureAwait(false);
        }

        Volatile.Write(ref _hasNew, true);
        flush();
    }

    private async Task RepeatAsync(PairCall call)
    {
        TimeSpan? pause;
        lock (_lock)
            pause = _queue.OnFailed(call);
        if (pause is null)
            return;
        await Task.Delay(pause.Value, time).ConfigureAwait(false);
        if (isOver())
            return;
        lock (_lock)
            _queue.Repeat(call);
    }

    /// <summary>Returns whether the caller must start sending, and makes it the only sender. Called under the lock.</summary>
    private bool Begins()
    {
        if (_isSending || !_queue.MayBegin(Now))
            return false;
        _isSending = true;
        return true;
    }

    private PairCall? Take()
    {
        lock (_lock)
        {
            PairCall? call = _queue.TryBegin(Now);
            _isSending = call is not null;
            return call;
        }
    }
}
