using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Holds the calls that wait for capacity, the cluster description, a format level or a change of routing. Thread-safe.</summary>
/// <remarks>
/// While the queue is active, every new call joins it, so operations enter the pipelines in the order in which they were started.
/// </remarks>
internal sealed class AdmissionQueue(OperationDispatcher dispatcher, OutstandingCapacity capacity, int maxQueued) : IThreadPoolWorkItem
{
    private readonly Queue<QueuedCall> _calls = new();
    private int _isActive = 1;
    private int _operations;
    private long _bytes;
    private long _earliestDeadlineMs = long.MaxValue;

    /// <summary>Guards the queue. Changes of the routing and of the shard count hold it too. Taken before a pipeline's lock.</summary>
    public Lock Lock { get; } = new();

    /// <summary>Whether new calls must join the queue.</summary>
    public bool IsActive => Volatile.Read(ref _isActive) != 0;

    /// <summary>Whether no operation is queued or held.</summary>
    public bool IsEmpty => Volatile.Read(ref _operations) == 0;

    /// <summary>The number of queued clears. Hold the lock.</summary>
    public int ClearCount => _calls.Count(static call => call.Operation.Kind == OperationKind.Clear);

    /// <summary>Makes new calls join the queue until <see cref="Admit"/> has emptied it. Hold the lock.</summary>
    public void Activate() => Interlocked.Exchange(ref _isActive, 1);

    /// <summary>Reserves capacity for a new call. Returns false if the call must be queued.</summary>
    public bool TryReserve(int operations, long bytes)
    {
        if (IsActive || !capacity.TryAdd(operations, bytes))
            return false;

        // A routing switch activates the queue and then reads the reservations, so at least one side sees the other.
        if (!IsActive)
            return true;
        capacity.Remove(operations, bytes);
        return false;
    }

    /// <summary>Releases capacity and admits queued calls. Do not call this under a pipeline's lock.</summary>
    public void Release(int operations, long bytes)
    {
        capacity.Remove(operations, bytes);
        if (IsActive)
            Admit();
    }

    /// <summary>Releases capacity and admits queued calls on the work queue.</summary>
    public void ReleaseLater(int operations, long bytes)
    {
        capacity.Remove(operations, bytes);
        if (IsActive)
            dispatcher.Work.Queue(this);
    }

    /// <summary>Queues a call, or fails it and returns false if the queue is full.</summary>
    public bool TryEnqueue(in QueuedCall call)
    {
        lock (Lock)
        {
            if (_operations == 0 || (_operations + call.Count <= maxQueued && _bytes + call.Bytes <= capacity.MaxBytes))
            {
                Count(call, 1);
                Append(call);
                Activate();
                return true;
            }
        }

        call.Fail(Overloaded(call.Operation), dispatcher.Work);
        return false;
    }

    /// <summary>Counts an operation that waits elsewhere until <see cref="PutFirst"/> or <see cref="Fail"/>. Hold the lock.</summary>
    /// <param name="call">The operation.</param>
    /// <param name="held">The number of operations that are held already.</param>
    public bool TryHold(in QueuedCall call, int held)
    {
        // What was outstanding always fits. Only calls that keep arriving during a long change can exceed this.
        if (held >= (long)capacity.MaxOperations + maxQueued || _bytes / 2 > capacity.MaxBytes)
            return false;
        Count(call, 1);
        return true;
    }

    /// <summary>Like <see cref="TryHold"/>, without a limit, for an operation that was counted elsewhere until now.</summary>
    public void Hold(in QueuedCall call) => Count(call, 1);

    /// <summary>Stops counting a held operation. Hold the lock.</summary>
    public void Unhold(in QueuedCall call) => Count(call, -1);

    /// <summary>Puts held operations ahead of the queued calls. Hold the lock.</summary>
    public void PutFirst(IEnumerable<QueuedCall> held)
    {
        QueuedCall[] calls = [.. held, .. _calls];
        _calls.Clear();
        foreach (QueuedCall call in calls)
            Append(call);
    }

    /// <summary>Fails a call that is held or has just been dequeued. Hold the lock.</summary>
    public void Fail(in QueuedCall call, GridException error)
    {
        Count(call, -1);
        call.Fail(error, dispatcher.Work);
    }

    /// <summary>Moves calls to their pipelines, in order, until one has to keep waiting.</summary>
    public void Admit()
    {
        lock (Lock)
        {
            if (dispatcher.Cluster.Shards?.Pipelines is not { } pipelines || !dispatcher.Rerouting.TryCompleteSwitch(pipelines))
                return;
            while (_calls.TryPeek(out QueuedCall call))
            {
                if (!call.Operation.IsOver && !TryStart(call, pipelines))
                    return;
                call.Request.Release();
                Count(_calls.Dequeue(), -1);
            }

            _earliestDeadlineMs = long.MaxValue;
            Volatile.Write(ref _isActive, 0);
        }
    }

    void IThreadPoolWorkItem.Execute() => Admit();

    /// <summary>Fails the calls that have timed out.</summary>
    public void Expire(long now)
    {
        lock (Lock)
        {
            if (_earliestDeadlineMs > now)
                return;
            _earliestDeadlineMs = long.MaxValue;
            for (int left = _calls.Count; left > 0; left--)
            {
                QueuedCall call = _calls.Dequeue();
                if (call.Operation.DeadlineMs > now && !call.Operation.IsOver)
                    Append(call);
                else
                    Fail(call, TimedOut(call.Operation));
            }
        }

        Admit();
    }

    /// <summary>Fails all calls, at shutdown.</summary>
    public void ExpireAll() => Expire(long.MaxValue - 1);

    private void Append(in QueuedCall call)
    {
        _calls.Enqueue(call);
        _earliestDeadlineMs = Math.Min(_earliestDeadlineMs, call.Operation.DeadlineMs);
    }

    private void Count(in QueuedCall call, int sign)
    {
        _operations += sign * call.Count;
        _bytes += sign * call.Bytes;
    }

    private bool TryStart(in QueuedCall call, ShardPipeline[] pipelines)
    {
        if (call.SetShardCount is null && !capacity.TryAdd(call.Count, call.Bytes))
            return false;
        OperationReader reader = new(call.Request.Span, call.Count);
        for (int i = 0; reader.TryRead(out Operation data); i++)
        {
            if (call.SetShardCount is null)
                (call.Shard ?? dispatcher.PipelineOf(pipelines, call.Operation, data.Key)).Start(call.Operation, call.FirstIndex + i, data);
            else
                StartOnAll(call, data, pipelines);
        }

        return true;
    }

    /// <summary>Starts an operation on all shards. It was queued only to preserve order, so the limits do not apply.</summary>
    private void StartOnAll(in QueuedCall call, in Operation data, ShardPipeline[] pipelines)
    {
        call.SetShardCount!(pipelines.Length);
        capacity.Add(pipelines.Length, pipelines.Length * call.Bytes);
        for (int shard = 0; shard < pipelines.Length; shard++)
            pipelines[shard].Start(call.Operation, shard, data);
    }

    private GridException TimedOut(PendingOperation operation) =>
        dispatcher.ShardCount == 0 ? dispatcher.Cluster.NotResponding(operation.Settings.TimeoutMs)
        : dispatcher.Rerouting.IsSwitching ? RoutingTracker.RoutingIsChanging(operation)
        : NoCapacity(operation);

    private GridTimeoutException NoCapacity(PendingOperation operation) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not sent: it timed out after {operation.Settings.TimeoutMs} ms waiting for " +
        $"capacity. This client allows {capacity.MaxOperations} outstanding operations and {capacity.MaxBytes} bytes. Reduce concurrency, " +
        $"or raise {nameof(GridClientOptions.OperationsOutstandingMax)} or {nameof(GridClientOptions.BytesOutstandingMax)}." +
        operation.DescribeStarvation())
    {
        Keyspace = operation.Keyspace,
    };

    private GridOverloadedException Overloaded(PendingOperation operation) => new(
        $"The call on keyspace '{operation.Keyspace}' was not sent: this client has reached its limit of {capacity.MaxOperations} " +
        $"outstanding operations or {capacity.MaxBytes} bytes, and its queue of {maxQueued} operations is full. " +
        $"Reduce concurrency, or raise {nameof(GridClientOptions.OperationsOutstandingMax)}, " +
        $"{nameof(GridClientOptions.BytesOutstandingMax)} or {nameof(GridClientOptions.OperationsWaitingMax)}.")
    {
        Keyspace = operation.Keyspace,
        IsCongestion = true,
    };
}
