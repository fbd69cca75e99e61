using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport.Frames;

namespace Grid.Transport;

/// <summary>A request that waits for its carrier. The carrier must send it or fail it.</summary>
public readonly record struct QueuedRequest(FrameKind Kind, int Shard, PooledBuffer Request, IReplyReceiver Receiver)
{
    public bool IsLarge => Kind == FrameKind.Batch && Request.Length >= Frame.LargeBatchBytes;
}

/// <summary>The bounded queue of a carrier. Unlike in the buffers of a socket or of Orleans, a request here can still be dropped.</summary>
/// <remarks>Not thread-safe. It fails requests on the work queue, so its owner may hold a lock.</remarks>
public sealed class CarrierBacklog(TimeProvider time, IWorkQueue work)
{
    /// <summary>The size from which the queue rejects requests. By default, a client has no more bytes outstanding.</summary>
    public const long MaxBytes = 256L << 20;

    public const int MaxRequests = 8192;

    /// <summary>The wait from which a forwarded batch's own timeout is checked.</summary>
    private static readonly TimeSpan LongWait = TimeSpan.FromSeconds(1);

    private static long _processBytes;

    private readonly Queue<(QueuedRequest Request, long QueuedAt)> _requests = new();
    private long _bytes;

    /// <summary>Gets the size of the requests in all queues of this process.</summary>
    public static long ProcessBytes => Volatile.Read(ref _processBytes);

    public int Count => _requests.Count;

    /// <summary>Gets the oldest request. The queue must not be empty.</summary>
    public QueuedRequest Head => _requests.Peek().Request;

    /// <summary>Appends a request, or fails it if the queue is full.</summary>
    public void Add(in QueuedRequest request)
    {
        if (_bytes >= MaxBytes || Count >= MaxRequests)
        {
            Fail(request, new RequestLostException("Too many requests are waiting for the network."));
            return;
        }

        (request.Receiver as IQueueObserver)?.OnQueued();
        _requests.Enqueue((request, time.GetTimestamp()));
        AddBytes(request.Request.Length);
    }

    /// <summary>Moves the oldest request to the end. A pass over all requests keeps their order.</summary>
    public void Rotate() => _requests.Enqueue(_requests.Dequeue());

    /// <summary>Removes the oldest request. The queue must not be empty.</summary>
    /// <returns>The request to send, or null if it has timed out and was failed.</returns>
    public QueuedRequest? Take()
    {
        (QueuedRequest request, long queuedAt) = _requests.Dequeue();
        AddBytes(-request.Request.Length);
        if (request.Receiver is IQueueObserver sender)
            return request with { Request = sender.OnDequeued() };
        if (request.Kind != FrameKind.Batch || !HasTimedOut(request.Request.Span, time.GetElapsedTime(queuedAt)))
            return request;
        Fail(request, new RequestLostException("The request timed out while it waited for the network."));
        return null;
    }

    /// <summary>Empties the queue, and returns the requests that have not timed out.</summary>
    public IReadOnlyList<QueuedRequest> TakeAll()
    {
        List<QueuedRequest> all = [];
        while (Count > 0)
        {
            if (Take() is { } request)
                all.Add(request);
        }

        return all;
    }

    /// <summary>Ends a request that is not in the queue and cannot be executed.</summary>
    public void Fail(in QueuedRequest request, Exception reason)
    {
        request.Request.ReleaseReceived();
        work.Queue(new Failure(request.Receiver, reason));
    }

    private static bool HasTimedOut(ReadOnlySpan<byte> batch, TimeSpan waited)
    {
        try
        {
            return waited >= LongWait && waited.TotalMilliseconds >= RequestHeader.Read(batch, out _).TimeoutMs;
        }
        catch (MalformedException)
        {
            // The shard reports this to the sender.
            return false;
        }
    }

    private void AddBytes(int bytes)
    {
        _bytes += bytes;
        Interlocked.Add(ref _processBytes, bytes);
    }

    private sealed class Failure(IReplyReceiver receiver, Exception reason) : IThreadPoolWorkItem
    {
        public void Execute() => receiver.OnFault(reason, wasSent: false);
    }
}
