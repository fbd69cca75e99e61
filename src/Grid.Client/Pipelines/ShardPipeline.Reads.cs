using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Orders the pipeline's operations with the shard's direct reads; see <see cref="ReadGates"/>.</summary>
internal partial class ShardPipeline
{
    private bool _isGateClosed;
    private bool _awaitsDirectReads;

    /// <summary>The next of the operation numbers that are reserved for direct reads that may come back.</summary>
    private long _nextReturned;

    /// <summary>
    /// Whether the latest numbered batch was answered. The shard then applies no earlier one, so an abandoned write cannot take effect
    /// after a later read.
    /// </summary>
    private bool _isLatestAnswered = true;

    /// <summary>The gates of all shards. Must be set before the first operation.</summary>
    public ReadGates Gates { get; set; } = null!;

    /// <summary>Queues a direct read that got no result ahead of the operations that started after it. It keeps its reserved capacity.</summary>
    public void TakeBack(PendingOperation operation, int index, in Operation data)
    {
        lock (_gate)
        {
            CloseGate();
            Gates.NoteReturned(_shard);
            Batch? last = null;
            for (Batch? queued = _head; queued is not null && queued.FirstOperation < _nextReturned; queued = queued.Next)
                last = queued;
            bool fits = last is not null && last.Settings.SharesBatchWith(operation.Settings) && last.Count < _settings.BatchOperationsMax
                && last.Request.Length + Batch.SizeOf(data) <= _settings.BatchBytesMax;
            Batch batch = fits ? last! : NewBatch(operation.Settings, BlobCapacityMin);
            batch.Add(operation, index, data, _nextReturned++);
            batch.IsSealed = true;
            if (!fits)
                PutBack(batch, batch);
        }

        if (_dispatcher.IsClosed)
            Close();
    }

    /// <summary>Starts sending, because the direct reads that were in flight when the gate closed have ended.</summary>
    public void OnDirectReadsEnded()
    {
        bool pump;
        lock (_gate)
        {
            _awaitsDirectReads = false;
            pump = WantsPump();
        }

        if (pump)
            _dispatcher.Work.QueueShort(this);
    }

    private void CloseGate()
    {
        if (_isGateClosed)
            return;
        _isGateClosed = true;
        int inFlight = Gates.Close(_shard);
        _awaitsDirectReads = inFlight > 0;
        _nextReturned = _nextOperation;
        _nextOperation += inFlight;
    }

    private void OpenGateIfIdle()
    {
        if (!_isGateClosed || _head is not null || _low != _next || !_parked.IsEmpty || _awaitsDirectReads || !_isLatestAnswered || _isLeaving)
            return;
        _isGateClosed = false;
        Gates.Open(_shard);
    }
}
