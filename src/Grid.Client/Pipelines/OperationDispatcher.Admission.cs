using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>
/// Admission control: limits outstanding operations and queues calls that wait for capacity or for the cluster description.
/// </summary>
/// <remarks>
/// While the queue is not empty, every new call joins it, so operations enter the pipelines in the order they were started.
/// </remarks>
internal sealed partial class OperationDispatcher
{
    private const int BytesBits = 40;
    private const long BytesMask = (1L << BytesBits) - 1;

    private readonly Lock _waitGate = new();
    private readonly Queue<Waiting> _waiting = new();
    private readonly int _operationsMax;
    private readonly long _bytesMax;

    /// <summary>The operation count in the high bits and the byte count in the low bits, so one atomic add reserves both.</summary>
    private long _outstanding;
    private int _lineIsClosed = 1;
    private int _operationsWaiting;
    private long _bytesWaiting;
    private long _waitingUntilMs = long.MaxValue;

    /// <summary>A queued call.</summary>
    /// <param name="Operation">The call.</param>
    /// <param name="Blob">A buffer that holds the call's encoded operations.</param>
    /// <param name="Count">The number of operations.</param>
    /// <param name="Bytes">Their total <see cref="Batch.SizeOf(in Operation)"/>.</param>
    /// <param name="SetShardCount">Resizes a call on all shards when it is admitted. Null for other calls.</param>
    private readonly record struct Waiting(PendingOperation Operation, PooledBuffer Blob, int Count, long Bytes, Action<int>? SetShardCount = null)
    {
        /// <summary>The index of the first operation within its call.</summary>
        public int FirstIndex { get; init; }

        /// <summary>The pipeline that the caller chose, if any.</summary>
        public ShardPipeline? Shard { get; init; }
    }

    private (int Operations, long Bytes) Outstanding
    {
        get
        {
            long all = Volatile.Read(ref _outstanding);
            return ((int)(all >> BytesBits), all & BytesMask);
        }
    }

    private bool IsIdle => Volatile.Read(ref _outstanding) == 0 && Volatile.Read(ref _operationsWaiting) == 0;

    /// <summary>
    /// Returns whether to send a new operation inline. If it is the only outstanding one, there is nothing to batch and a thread switch
    /// only adds latency. Traced calls are excluded so that their span is not current during the send, and queued calls because they are
    /// admitted under a lock.
    /// </summary>
    public bool SendsInline(PendingOperation operation, int shard) => IsOnlyOperation && operation.Span is null && Transport.CanSendInline(shard);

    /// <summary>Whether the operation that is being started is the only one, and no other is about to follow on this thread.</summary>
    public bool IsOnlyOperation =>
        Volatile.Read(ref _outstanding) >> BytesBits == 1 && !CompletionRun.IsResumingSeveral && Volatile.Read(ref _lineIsClosed) == 0;

    /// <summary>Reserves capacity regardless of the limits, for parts of admitted calls and for shard-wide operations.</summary>
    public void ReserveMore(int operations, long bytes) => Interlocked.Add(ref _outstanding, Pack(operations, bytes));

    /// <summary>Releases capacity and admits queued calls. Do not call this under a pipeline's lock.</summary>
    public void Release(int operations, long bytes)
    {
        Interlocked.Add(ref _outstanding, -Pack(operations, bytes));
        if (Volatile.Read(ref _lineIsClosed) != 0)
            Admit();
    }

    /// <summary>Releases capacity and admits queued calls on the work queue.</summary>
    public void ReleaseLater(int operations, long bytes)
    {
        Interlocked.Add(ref _outstanding, -Pack(operations, bytes));
        if (Volatile.Read(ref _lineIsClosed) != 0)
            Work.Queue(new Admission(this));
    }

    private static long Pack(int operations, long bytes) => ((long)operations << BytesBits) + bytes;

    private bool TryReserve(int operations, long bytes)
    {
        if (Volatile.Read(ref _lineIsClosed) != 0 || !TryBook(operations, bytes))
            return false;

        // A routing switch closes the queue and then reads the reservations, so at least one side sees the other.
        if (Volatile.Read(ref _lineIsClosed) == 0)
            return true;
        Interlocked.Add(ref _outstanding, -Pack(operations, bytes));
        return false;
    }

    /// <summary>Reserves capacity regardless of the limits, unless the call must follow queued ones. Statistics are not ordered.</summary>
    private bool TryReserveMore(PendingOperation operation, int operations, long bytes)
    {
        ReserveMore(operations, bytes);
        if (!NeedsFormatLevel(operation) && (operation.Kind == OperationKind.Statistics ? _switch is null : Volatile.Read(ref _lineIsClosed) == 0))
            return true;
        Interlocked.Add(ref _outstanding, -Pack(operations, bytes));
        return false;
    }

    private bool TryBook(int operations, long bytes)
    {
        long mine = Pack(operations, bytes);
        long all = Interlocked.Add(ref _outstanding, mine);

        // A call that exceeds the limits on its own is admitted when nothing else is outstanding.
        if (all == mine || (all >> BytesBits <= _operationsMax && (all & BytesMask) <= _bytesMax))
            return true;
        Interlocked.Add(ref _outstanding, -mine);
        return false;
    }

    private void Wait(PendingOperation operation, in Operation data, Action<int>? setShardCount = null, ShardPipeline? shard = null)
    {
        BeginCall(operation, data.Scope);
        Wait(new Waiting(operation, Batch.Encode(operation.Keyspace, data), 1, Batch.SizeOf(data), setShardCount) { Shard = shard });
    }

    private void Wait(in Waiting call)
    {
        bool full;
        lock (_waitGate)
        {
            full = _operationsWaiting > 0
                && (_operationsWaiting + call.Count > Options.OperationsWaitingMax || _bytesWaiting + call.Bytes > _bytesMax);
            if (!full)
            {
                _waiting.Enqueue(call);
                _operationsWaiting += call.Count;
                _bytesWaiting += call.Bytes;
                _waitingUntilMs = Math.Min(_waitingUntilMs, call.Operation.DeadlineMs);
                Volatile.Write(ref _lineIsClosed, 1);
                Interlocked.MemoryBarrier();
            }
        }

        if (full)
        {
            call.Blob.Release();
            Fail(call, new GridOverloadedException(
                $"The call on keyspace '{call.Operation.Keyspace}' was not sent: this client has reached its limit of {_operationsMax} " +
                $"outstanding operations or {_bytesMax} bytes, and its queue of {Options.OperationsWaitingMax} operations is full. " +
                $"Reduce concurrency, or raise {nameof(GridClientOptions.OperationsOutstandingMax)}, " +
                $"{nameof(GridClientOptions.BytesOutstandingMax)} or {nameof(GridClientOptions.OperationsWaitingMax)}.")
            { Keyspace = call.Operation.Keyspace, IsCongestion = true });

            // This call's temporary reservation may have kept the head of the queue from being admitted.
            Admit();
            return;
        }

        // The client was disposed concurrently, so nothing else would fail this call.
        if (IsClosed)
        {
            TickWaiting(long.MaxValue - 1);
            return;
        }

        // The timer may have stopped between the earlier check and the enqueue.
        if (!Volatile.Read(ref _armed))
            Arm();
        if (ShardCount == 0)
            BeginOpening();
        else
            Admit();
    }

    private void Admit()
    {
        lock (_waitGate)
        {
            if (Volatile.Read(ref _pipelines) is not { } pipelines || !TryCompleteSwitch(pipelines))
                return;
            while (_waiting.TryPeek(out Waiting call))
            {
                if (!call.Operation.IsOver && NeedsFormatLevel(call.Operation))
                {
                    if (!TryRefuseCommand(call))
                        return;
                }
                else if (!call.Operation.IsOver)
                {
                    if (call.SetShardCount is null && !TryBook(call.Count, call.Bytes))
                        return;
                    OperationReader reader = new(call.Blob.Span, call.Count);
                    for (int i = 0; reader.TryRead(out Operation data); i++)
                    {
                        if (call.SetShardCount is null)
                            (call.Shard ?? PipelineOf(pipelines, call.Operation, data.Key)).Enqueue(call.Operation, call.FirstIndex + i, data);
                        else
                            AdmitToAll(call, data, pipelines);
                    }
                }

                call.Blob.Release();
                Leave(_waiting.Dequeue());
            }

            _waitingUntilMs = long.MaxValue;
            Volatile.Write(ref _lineIsClosed, 0);
        }
    }

    /// <summary>Admits an operation on all shards. It was queued only to preserve order, so the limits do not apply.</summary>
    private void AdmitToAll(in Waiting call, in Operation data, ShardPipeline[] pipelines)
    {
        call.SetShardCount!(pipelines.Length);
        ReserveMore(pipelines.Length, pipelines.Length * call.Bytes);
        for (int shard = 0; shard < pipelines.Length; shard++)
            pipelines[shard].Enqueue(call.Operation, shard, data);
    }

    private void Leave(in Waiting call)
    {
        _operationsWaiting -= call.Count;
        _bytesWaiting -= call.Bytes;
    }

    private void TickWaiting(long now)
    {
        List<Waiting>? late = null;
        lock (_waitGate)
        {
            if (_waitingUntilMs > now)
                return;
            _waitingUntilMs = long.MaxValue;
            for (int left = _waiting.Count; left > 0; left--)
            {
                Waiting call = _waiting.Dequeue();
                if (call.Operation.DeadlineMs > now && !call.Operation.IsOver)
                {
                    _waiting.Enqueue(call);
                    _waitingUntilMs = Math.Min(_waitingUntilMs, call.Operation.DeadlineMs);
                    continue;
                }

                Leave(call);
                call.Blob.Release();
                (late ??= []).Add(call);
            }
        }

        foreach (Waiting call in late ?? [])
            Fail(call, ShardCount == 0 ? ClusterUnknown(call.Operation.Settings.TimeoutMs) : QueueTimeout(call.Operation));
        if (late is not null)
            Admit();
    }

    private void CloseWaiting()
    {
        TickWaiting(long.MaxValue - 1);
        TickMisrouted(long.MaxValue);
        _opened.TrySetException(new ObjectDisposedException(nameof(IGrid)));
        _ = _opened.Task.Exception;
    }

    private void Fail(in Waiting call, GridException error)
    {
        CompletionRun over = CompletionRun.Rent(Work);
        int parts = call.SetShardCount is null ? call.Count : call.Operation.OperationCount;
        for (int i = 0; i < parts; i++)
        {
            if (call.Operation.Fail(call.FirstIndex + i, error))
                over.Add(call.Operation);
        }

        over.StartElsewhere();
    }

    private GridTimeoutException NoPlace(PendingOperation operation) => new(
        $"{operation.Kind} on keyspace '{operation.Keyspace}' was not sent: it timed out after {operation.Settings.TimeoutMs} ms waiting for " +
        $"capacity. This client allows {_operationsMax} outstanding operations and {_bytesMax} bytes. Reduce concurrency, or raise " +
        $"{nameof(GridClientOptions.OperationsOutstandingMax)} or {nameof(GridClientOptions.BytesOutstandingMax)}.")
    {
        Keyspace = operation.Keyspace,
    };

    private GridUnavailableException ClusterUnknown(int timeoutMs)
    {
        Exception? fault = Volatile.Read(ref _openingFault);
        return new GridUnavailableException(
            $"The cluster did not respond within {timeoutMs} ms, so nothing was sent. Check that a silo with AddGrid() is running and " +
            $"reachable from this host. {fault?.Message}", fault);
    }

    private sealed class Admission(OperationDispatcher dispatcher) : IThreadPoolWorkItem
    {
        public void Execute() => dispatcher.Admit();
    }
}
