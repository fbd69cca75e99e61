using Grid.Client.Topics;

namespace Grid.Silo.Topics;

/// <summary>This silo's state for one other silo: the bounded queue of entries to send, and the position of the stream from that silo.</summary>
/// <remarks>Not thread-safe; <see cref="TopicHub"/> holds its lock.</remarks>
internal sealed class TopicLink(string local, string silo)
{
    /// <summary>The queue size above which publishers are slowed down.</summary>
    public const long CongestedBytes = 4 << 20;

    /// <summary>The queue size above which messages are dropped.</summary>
    public const long MaxBytes = 64 << 20;

    private readonly Queue<TopicEntry> _queue = [];
    private readonly Queue<(long Position, TaskCompletionSource Done)> _waiters = [];
    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TopicBatch? _inFlight;
    private long _sequence;
    private long _enqueued;
    private long _bytes;
    private bool _isDropping;

    public string Silo => silo;

    /// <summary>The sequence number of the last batch received from the silo.</summary>
    public long Received { get; set; }

    /// <summary>Whether a task is sending the queue.</summary>
    public bool IsSending { get; set; }

    /// <summary>Whether the silo was in the membership, so that its absence means that it is gone.</summary>
    public bool WasMember { get; set; }

    /// <summary>Whether callers skip waiting for the silo, because it failed to respond. It stays set until the queue is empty.</summary>
    public bool IsLagging { get; private set; }

    public bool IsCongested => _bytes > CongestedBytes;

    /// <summary>The number of queued entries that are not messages.</summary>
    public int QueuedUpdates { get; private set; }

    /// <summary>Completes when the silo has listed its subscriptions, or has failed to respond.</summary>
    public Task Listed => _listed.Task;

    public void OnListed() => _listed.TrySetResult();

    public void Enqueue(TopicEntry entry)
    {
        if (entry.Kind == TopicEntryKind.Message)
        {
            bool wasDropping = _isDropping;
            _isDropping = _bytes > MaxBytes;
            if (_isDropping && wasDropping)
                return;
            if (_isDropping)
                entry = new TopicEntry(TopicEntryKind.Gap);
        }

        _queue.Enqueue(entry);
        _enqueued++;
        Count(entry, 1);
    }

    /// <summary>Drops the queue. The caller then lists its subscriptions again.</summary>
    public void Clear()
    {
        StopWaiting();
        _queue.Clear();
        (_bytes, QueuedUpdates) = (0, 0);
        Enqueue(new TopicEntry(TopicEntryKind.Gap));
    }

    /// <summary>Returns a task that completes when the silo has everything that is queued now, or has failed to respond.</summary>
    public Task FlushAsync()
    {
        if (IsLagging || (_inFlight is null && _queue.Count == 0))
            return Task.CompletedTask;
        TaskCompletionSource done = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiters.Enqueue((_enqueued, done));
        return done.Task;
    }

    /// <summary>Returns the unacknowledged batch, or else a new one, or null if there is nothing to send.</summary>
    public TopicBatch? NextBatch()
    {
        if (_inFlight is not null || _queue.Count == 0)
            return _inFlight;
        List<TopicEntry> entries = [];
        for (long end = _bytes - TopicLimits.BatchBytes; _bytes > end && _queue.TryDequeue(out TopicEntry entry);)
        {
            entries.Add(entry);
            Count(entry, -1);
        }

        return _inFlight = new TopicBatch(local, ++_sequence, [.. entries]);
    }

    /// <summary>Records that the silo has applied the batch from <see cref="NextBatch"/>.</summary>
    public void Acknowledge()
    {
        _inFlight = null;
        IsLagging &= _queue.Count > 0;
        while (_waiters.TryPeek(out (long Position, TaskCompletionSource Done) next) && next.Position <= _enqueued - _queue.Count)
            _waiters.Dequeue().Done.SetResult();
    }

    /// <summary>Releases everyone who waits for the silo.</summary>
    public void StopWaiting()
    {
        IsLagging = true;
        OnListed();
        while (_waiters.TryDequeue(out (long Position, TaskCompletionSource Done) next))
            next.Done.SetResult();
    }

    private void Count(TopicEntry entry, int sign)
    {
        _bytes += sign * TopicLimits.SizeOf(entry.Name, entry.Payload);
        if (entry.Kind != TopicEntryKind.Message)
            QueuedUpdates += sign;
    }
}
