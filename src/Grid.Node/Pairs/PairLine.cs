using Grid.Formats.Buffers;
using Grid.Replication.Pairs;
using Grid.Transport;

namespace Grid.Node.Pairs;

/// <summary>Sends batched replication calls to one other silo and retries those that fail.</summary>
/// <remarks>
/// Thread-safe. Never waits or invokes callbacks under its lock. It has no timer: new items, responses and retry delays drive it.
/// </remarks>
/// <param name="carrier">Starts the calls.</param>
/// <param name="time">The clock.</param>
/// <param name="work">Sends the calls that a closed link has held back.</param>
/// <param name="isOver">Returns whether this silo has stopped, which ends retries.</param>
/// <param name="flush">Flushed when items may be queued. It must call <see cref="Flush"/> immediately or soon.</param>
internal sealed class PairLine(PairCarrier carrier, TimeProvider time, IWorkQueue work, Func<bool> isOver, IFlushable flush)
    : IThreadPoolWorkItem
{
    /// <summary>The round trip of a larger call says more about its own size than about the network's queues.</summary>
    private const int MaxProbeBytes = 64 << 10;

    private readonly Lock _lock = new();
    private readonly PairQueue _queue = new(new PairBounds());
    private readonly SnapshotPacer _pacer = new();
    private int _links;
    private bool _isSending;
    private bool _hasNew;

    /// <summary>The latest call on the ordered connection that has at least <see cref="GroupCommit.MinItems"/>, until it ends.</summary>
    private volatile PairCall? _group;

    private TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Whether any link uses the line.</summary>
    public bool IsInUse => Volatile.Read(ref _links) > 0;

    /// <summary>Whether the silo has a group of writes to handle before it can read a new call.</summary>
    public bool HasGroupInFlight => _group is not null;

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
            begins = _queue.MayBegin(Now, carrier.Connection);
        }

        if (begins)
            work.Queue(this);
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
        Execute();
    }

    /// <summary>Returns the size of the next snapshot piece for this silo. See <see cref="SnapshotPacer"/>.</summary>
    public int NextPieceBytes(int chunkBytes)
    {
        TimeSpan? queueDelay = carrier.SnapshotQueueDelay;
        lock (_lock)
            return _pacer.NextPieceBytes(chunkBytes, Now, queueDelay);
    }

    /// <summary>Sends all calls that are ready, unless another thread is doing so.</summary>
    public void Execute()
    {
        for (PairCall? call = Take(isSender: false); call is not null; call = Take(isSender: true))
            carrier.Carry(this, call);
    }

    /// <summary>Ends a call whose items have arrived. The caller must not use it afterward.</summary>
    public void OnAnswered(PairCall call)
    {
        TimeSpan now = Now;
        if (call.Bytes <= MaxProbeBytes)
            carrier.Delays?.Record((long)(now - call.BeganAt).TotalMilliseconds);
        bool hasMore;
        lock (_lock)
        {
            if (call.Bytes <= MaxProbeBytes)
                _pacer.OnAnswered(now - call.BeganAt, call.HasWrites, now);
            _queue.OnAnswered(call);
            hasMore = EndGroup(call) || _queue.HasWaiting;
            call.Recycle();
        }

        if (hasMore)
            SendMore();
    }

    /// <summary>Ends a call that failed or has an unknown outcome. Its items are sent again after a delay.</summary>
    public void OnFailed(PairCall call) => _ = RepeatAsync(call);

    private async Task RepeatAsync(PairCall call)
    {
        TimeSpan? pause;
        bool wasGroup;
        lock (_lock)
        {
            wasGroup = EndGroup(call);
            pause = _queue.OnFailed(call);
        }

        // The next group has items for other silos, which must not wait for the retry.
        if (wasGroup)
            SendMore();
        if (pause is not null)
        {
            await Task.Delay(pause.Value, time).ConfigureAwait(false);
            if (isOver())
                return;
            lock (_lock)
                _queue.Repeat(call);
        }

        SendMore();
    }

    /// <summary>A reading thread first handles its other connections, so that their writes share the next call.</summary>
    private void SendMore()
    {
        Volatile.Write(ref _hasNew, true);
        if (!FlushScope.TryDefer(flush))
            flush.Flush();
    }

    private bool EndGroup(PairCall call)
    {
        if (_group != call)
            return false;
        _group = null;
        return true;
    }

    /// <summary>Starts the next call. To keep their order, a thread that gets one is the only sender until it gets none.</summary>
    private PairCall? Take(bool isSender)
    {
        lock (_lock)
        {
            if (_isSending && !isSender)
                return null;
            PairCall? call = _queue.HasWaiting ? _queue.TryBegin(Now, carrier.Connection) : null;
            _isSending = call is not null;
            if (call is { Connection: not null, WriteItems: >= GroupCommit.MinItems })
                _group = call;
            return call;
        }
    }
}
