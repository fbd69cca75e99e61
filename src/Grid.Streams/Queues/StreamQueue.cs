using Grid.Streams.Items;

namespace Grid.Streams.Queues;

/// <summary>
/// The state of one stream on one silo: subscription cursors, agent signaling, waiting producers and any failure.
/// <see cref="StreamQueue{T}"/> adds the items.
/// </summary>
/// <remarks>
/// <para>
/// Items are numbered from 0 in enqueue order. The queue starts at <c>_base</c>, the oldest item that some cursor has not acknowledged.
/// </para>
/// <para>
/// The queue signals the agent when there are items and the agent is idle, at most once until <see cref="OnWakeSignal"/>. Nothing polls
/// between an empty <see cref="Take"/> and the next signal.
/// </para>
/// <para>Thread-safe. Each stream has one lock, and no code waits while holding it.</para>
/// </remarks>
internal abstract partial class StreamQueue(StreamId id, StreamSetting setting, IAgentSignal wakeSignal)
{
    private readonly List<StreamCursor> _cursors = [];
    private long _base;
    private long _progressAt = setting.Time.GetTimestamp();
    private long _usedAt = setting.Time.GetTimestamp();
    private bool _isRung;
    private bool _isClosed;
    private bool _isFailureReported;
    private readonly List<(long Acknowledged, TaskCompletionSource Reached)> _draining = [];
    private TaskCompletionSource? _room;
    private GridStreamFailureReason? _failure;
    private long _deliveredItems;
    private long _deliveredBytes;
    private long _droppedItems;

    /// <summary>The stream.</summary>
    public StreamId Id { get; } = id;

    /// <summary>The agent that carries the stream.</summary>
    public IAgentSignal WakeSignal => wakeSignal;

    /// <summary>Whether another silo produces the stream, and sends its items to this one.</summary>
    public bool IsInbound => setting.IsInbound;

    protected Lock Gate { get; } = new();

    protected StreamSetting Setting => setting;

    /// <summary>Whether the queue is being removed, so that further items need a new queue.</summary>
    protected bool IsClosed => _isClosed;

    /// <summary>The number of queued items.</summary>
    protected abstract int Count { get; }

    /// <summary>The accounted size of the queued items, in bytes.</summary>
    protected long HeldBytes { get; set; }

    /// <summary>The accounted size of the acknowledged items, in bytes.</summary>
    private long AcknowledgedBytes => _deliveredBytes + (_deliveredItems * GridStreamOptions.ItemOverheadBytes);

    /// <summary>Builds the next delivery and advances the cursor. Returns null if there is nothing to deliver.</summary>
    protected abstract StreamBatch? Collect(StreamCursor cursor, int index);

    /// <summary>Removes and releases the oldest item, and returns its accounted size.</summary>
    protected abstract int RemoveFirst();

    /// <summary>Opens a cursor at the oldest unacknowledged item.</summary>
    public StreamCursor Open()
    {
        lock (Gate)
        {
            var cursor = new StreamCursor(this) { Position = _base, Held = _base };
            _cursors.Add(cursor);
            return cursor;
        }
    }

    /// <summary>Acknowledges the cursor's last delivery and returns the next one, or null if there is none.</summary>
    public StreamBatch? Take(StreamCursor cursor)
    {
        StreamBatch? ended;
        StreamBatch? next = null;
        lock (Gate)
        {
            ended = EndFlight(cursor);
            if (_cursors.Contains(cursor))
            {
                cursor.Held = cursor.Position;
                Trim();
                _usedAt = _progressAt = setting.Time.GetTimestamp();
                while (next is null && cursor.Position < _base + Count)
                {
                    next = Collect(cursor, (int)(cursor.Position - _base));
                    if (next is null)
                        cursor.Held = cursor.Position;
                }

                Trim();
                cursor.InFlight = next;
                cursor.IsIdle = next is null;
            }
        }

        ended?.End(acknowledged: true);
        return next;
    }

    /// <summary>Fails the stream after a delivery has failed permanently, unless the delivery was withdrawn.</summary>
    public void OnDeliveryFailed(StreamCursor cursor)
    {
        StreamBatch? ended;
        lock (Gate)
        {
            bool concernsStream = cursor.InFlight is not null && !cursor.IsWithdrawn;
            ended = EndFlight(cursor);
            if (concernsStream)
                FailLocked(GridStreamFailureReason.DeliveryFailed);
        }

        ended?.End(acknowledged: false);
    }

    /// <summary>Closes a subscription. Its unacknowledged items wait for another one.</summary>
    public void Close(StreamCursor cursor)
    {
        StreamBatch? ended;
        lock (Gate)
        {
            ended = EndFlight(cursor);
            if (_cursors.Remove(cursor) && _cursors.Count > 0)
                Trim();
        }

        ended?.End(acknowledged: false);
    }

    /// <summary>Records that the agent received the signal and is about to read the stream.</summary>
    public void OnWakeSignal()
    {
        lock (Gate)
        {
            _isRung = false;
        }
    }

    /// <summary>Called when the agent has handled the signal. Fails the stream if it has items but still no consumer.</summary>
    public void OnAgentIdle()
    {
        lock (Gate)
        {
            if (Count > 0 && _cursors.Count == 0 && !_isRung)
                FailLocked(GridStreamFailureReason.NoConsumer);
        }
    }

    /// <summary>
    /// Drops the queued items and rejects new ones until <see cref="Abandon"/>. Does nothing if the stream has already failed.
    /// </summary>
    public void Fail(GridStreamFailureReason reason)
    {
        lock (Gate)
        {
            FailLocked(reason);
        }
    }

    /// <summary>Drops the queued items and clears any failure.</summary>
    public int Abandon()
    {
        lock (Gate)
        {
            int dropped = DropAll();
            EndWait(GridStreamException.For(Id, GridStreamFailureReason.Abandoned));
            _failure = null;
            _isFailureReported = false;
            return dropped;
        }
    }

    /// <summary>
    /// Waits until at most <paramref name="bytes"/> of the currently queued data remains. Fails if the stream fails or is abandoned.
    /// </summary>
    public Task WhenAtMost(long bytes)
    {
        lock (Gate)
        {
            if (_failure is { } failure)
            {
                _isFailureReported = true;
                return Task.FromException(GridStreamException.For(Id, failure));
            }

            if (HeldBytes <= bytes)
                return Task.CompletedTask;
            TaskCompletionSource reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _draining.Add((AcknowledgedBytes + HeldBytes - bytes, reached));
            return reached.Task;
        }
    }

    /// <summary>
    /// Performs periodic maintenance. Fails the stream on a delivery timeout. If the stream is idle, asks the agent to unsubscribe, and
    /// then closes it.
    /// </summary>
    /// <returns>Whether the stream is closed and can be removed.</returns>
    public bool Sweep()
    {
        lock (Gate)
        {
            if (Count > 0)
            {
                if (setting.Time.GetElapsedTime(_progressAt) > setting.Options.DeliveryTimeMax)
                    FailLocked(GridStreamFailureReason.DeliveryTimeout);
                return false;
            }

            if (setting.Time.GetElapsedTime(_usedAt) <= setting.Options.IdleTimeMax || _isRung)
                return false;
            if (_cursors.Count > 0)
            {
                wakeSignal.Nudge();
                return false;
            }

            // Keep a failure until a producer has seen it. Otherwise, items would be lost silently.
            _isClosed = _failure is null || _isFailureReported;
            return _isClosed;
        }
    }

    /// <summary>Closes the stream if it is idle and only an unreported failure remains.</summary>
    /// <returns>Whether the stream is closed and can be removed.</returns>
    public bool ForgetFailure()
    {
        lock (Gate)
        {
            if (_failure is null || _cursors.Count > 0 || _isRung || setting.Time.GetElapsedTime(_usedAt) <= setting.Options.IdleTimeMax)
                return false;
            _isFailureReported = _isClosed = true;
            return true;
        }
    }

    /// <summary>Returns the stream's state.</summary>
    public GridStreamStatistics GetStatistics()
    {
        lock (Gate)
        {
            return new GridStreamStatistics(
                Id,
                HeldBytes,
                Count,
                _room is not null,
                _cursors.Exists(static c => c.InFlight is not null || c.Position > c.Held),
                _deliveredItems,
                _deliveredBytes,
                _droppedItems,
                setting.Time.GetElapsedTime(_progressAt),
                _failure);
        }
    }

    /// <summary>Returns the reason to reject new items, or null. Marks any failure as reported.</summary>
    protected GridStreamFailureReason? Refusal()
    {
        if (_failure is { } failure)
        {
            _isFailureReported = true;
            return failure;
        }

        return HeldBytes >= setting.Options.BytesPerStreamHardMax ? GridStreamFailureReason.Full : null;
    }

    /// <summary>Signals the agent if necessary after items are added, and returns the task that applies backpressure.</summary>
    protected Task OnAdded(int countBefore)
    {
        long now = setting.Time.GetTimestamp();
        _usedAt = now;
        if (countBefore == 0)
            _progressAt = now;
        RingWhenIdle();
        if (HeldBytes < setting.Options.BytesPerStreamMax)
            return Task.CompletedTask;
        _room ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return _room.Task;
    }

    private void RingWhenIdle()
    {
        if (_isRung || (_cursors.Count > 0 && !_cursors.Exists(static c => c.IsIdle)))
            return;
        _isRung = true;
        wakeSignal.Ring(this);
    }

    private static StreamBatch? EndFlight(StreamCursor cursor)
    {
        StreamBatch? ended = cursor.InFlight;
        cursor.InFlight = null;
        cursor.IsWithdrawn = false;
        return ended;
    }

    private void Trim()
    {
        long least = long.MaxValue;
        foreach (StreamCursor cursor in _cursors)
            least = Math.Min(least, cursor.Held);
        long items = Math.Min(least - _base, Count);
        if (items <= 0)
            return;

        long before = HeldBytes;
        for (long i = 0; i < items; i++)
            HeldBytes -= RemoveFirst();
        _base += items;
        long bytes = before - HeldBytes - items * GridStreamOptions.ItemOverheadBytes;
        _deliveredItems += items;
        _deliveredBytes += bytes;
        setting.Instruments?.OnDelivered(items, bytes);
        if (_room is not null && HeldBytes < setting.Options.BytesPerStreamMax)
            EndHold(null);
        for (int i = _draining.Count - 1; i >= 0; i--)
        {
            if (AcknowledgedBytes < _draining[i].Acknowledged)
                continue;
            _draining[i].Reached.TrySetResult();
            _draining.RemoveAt(i);
        }
    }

    private void FailLocked(GridStreamFailureReason reason)
    {
        if (_isClosed || _failure is not null)
            return;
        DropAll();
        _failure = reason;
        _isFailureReported = EndWait(GridStreamException.For(Id, reason));
        setting.OnFailed(Id, reason);
    }

    private int DropAll()
    {
        int dropped = Count;
        for (int i = 0; i < dropped; i++)
            RemoveFirst();
        HeldBytes = 0;
        _base += dropped;
        _droppedItems += dropped;
        foreach (StreamCursor cursor in _cursors)
        {
            cursor.Position = cursor.Held = _base;
            cursor.IsWithdrawn = cursor.InFlight is not null;
            cursor.InFlight?.Withdraw();
        }

        if (dropped > 0)
            setting.Instruments?.OnDropped(dropped);
        return dropped;
    }

    /// <summary>Fails all waiting producers. Returns whether there were any.</summary>
    private bool EndWait(Exception exception)
    {
        bool reported = EndHold(exception) || _draining.Count > 0;
        foreach ((_, TaskCompletionSource reached) in _draining)
            reached.TrySetException(exception);
        _draining.Clear();
        return reported;
    }

    private bool EndHold(Exception? exception)
    {
        TaskCompletionSource? room = _room;
        _room = null;
        if (exception is null)
            room?.TrySetResult();
        else
            room?.TrySetException(exception);
        return room is not null;
    }
}
