using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Transport.Frames;
using Grid.Transport.Sockets;

namespace Grid.Transport.Connections;

/// <summary>The calling end of a connection to a silo: sends requests, and passes each reply to its receiver.</summary>
/// <remarks>
/// <para>
/// Thread-safe. The reading thread handles the replies and starts the next read before it resumes application code, so code that
/// blocks does not delay other replies.
/// </para>
/// <para>When the connection closes, the requests in flight fail and their outcome is unknown.</para>
/// </remarks>
public sealed class RequestConnection : IRequestChannel, IReadChannel
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PipeReader _input;
    private readonly FrameWriter _writer;
    private readonly RequestTable _requests;
    private readonly BatchUploader _batches;

    /// <summary>The pings in flight, which the silo answers in order. Also the lock that orders them.</summary>
    private readonly Queue<TaskCompletionSource> _pings = new();
    private readonly IWorkQueue _work;
    private readonly Action _onRead;
    private ConfiguredValueTaskAwaitable<ReadResult>.ConfiguredValueTaskAwaiter _reading;
    private volatile TaskCompletionSource _routesChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isLeaving;

    /// <summary>Takes over a connection whose handshake is complete.</summary>
    public RequestConnection(IDuplexPipe pipe, IWorkQueue work, TimeProvider time)
        : this(pipe, null, work, time)
    {
    }

    /// <summary>
    /// Shares a connection with the <see cref="ServedConnection"/> that owns <paramref name="writer"/>. That one reads, and passes on the
    /// replies, so do not call <see cref="Start"/>.
    /// </summary>
    internal RequestConnection(IDuplexPipe pipe, FrameWriter? writer, IWorkQueue work, TimeProvider time)
    {
        _input = pipe.Input;
        _work = work;
        _writer = writer ?? new FrameWriter(pipe.Output, work, Close);
        _requests = new RequestTable(time, Ping, OnUnresponsive);
        _batches = new BatchUploader(_writer, _requests, new CarrierBacklog(time, work), Close);
        _writer.OnWritten = _batches.OnWritten;
        _onRead = OnRead;
    }

    /// <summary>Gets a task that completes when the connection is closed and no read is pending.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Gets whether the connection accepts requests.</summary>
    public bool IsOpen => !_requests.IsClosed && !_isLeaving;

    /// <summary>Gets the silo that the handshake has named, or null.</summary>
    public string? Silo { get; init; }

    /// <summary>Gets whether the connection is duplex, so that the silo accepts heartbeats and lease requests on it.</summary>
    public bool IsDuplex { get; init; }

    /// <summary>Gets whether another connection to the same silo takes precedence as soon as it is open.</summary>
    public bool IsFallback { get; init; }

    /// <inheritdoc cref="SocketConnection.QueueDelay"/>
    public TimeSpan? QueueDelay => Socket?.QueueDelay;

    /// <summary>Gets the socket, or null if the connection is duplex or uses another transport.</summary>
    internal SocketConnection? Socket { get; init; }

    /// <summary>Gets whether the connection has ended. A connection to a silo that is stopping is neither open nor closed.</summary>
    public bool IsClosed => _requests.IsClosed;

    /// <summary>
    /// Gets a task that completes when the silo has reported a route change since <see cref="ResetRoutesChanged"/>, or when the connection
    /// is no longer open.
    /// </summary>
    public Task RoutesChanged => _routesChanged.Task;

    bool IRequestChannel.CanSendInline(int shard) => IsOpen;

    /// <summary>Forgets the reported route changes. Call this before requesting the routes, from one thread at a time.</summary>
    public void ResetRoutesChanged()
    {
        if (!RoutesChanged.IsCompleted)
            return;
        Interlocked.Exchange(ref _routesChanged, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        if (!IsOpen)
            _routesChanged.TrySetResult();
    }

    /// <summary>Starts reading. Call once.</summary>
    public void Start() => Read(null);

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        bool isSmall = request.Length < Frame.LargeBatchBytes;
        if (isSmall && !_batches.MustWait(shard))
            return TrySend(FrameKind.Batch, request, receiver, inline);
        bool fits = request.Length <= PartAssembler.MaxBatchBytes;
        return fits && !_isLeaving && _batches.TrySend(new QueuedRequest(FrameKind.Batch, shard, request, receiver));
    }

    bool IReadChannel.TrySend(FrameKind kind, PooledBuffer request, IReplyReceiver receiver, bool inline) =>
        TrySend(kind, request, receiver, inline);

    /// <summary>Sends a request of any kind, as <see cref="IRequestChannel.TrySend"/> does. Its payload starts with the prefix.</summary>
    /// <remarks>Like an Orleans call, sending releases a buffer that was received or handed over.</remarks>
    public bool TrySend(FrameKind kind, PooledBuffer request, IReplyReceiver receiver, bool inline, ReadOnlySpan<byte> prefix = default)
    {
        if (_isLeaving || prefix.Length + request.Length > Frame.MaxRequestBytes || !_requests.TryAdd(receiver, out int id))
            return false;
        bool flush = _writer.Append(kind, id, request, prefix);
        request.ReleaseReceived();
        if (flush && inline)
            _writer.Flush();
        else if (flush && !FlushScope.TryDefer(_writer))
            _work.QueueSending(_writer);
        return true;
    }

    /// <summary>Encodes a request in the output buffer and writes it on the calling thread. The receiver is called exactly once.</summary>
    /// <returns>False if the request is too large or the connection is closed or full, and nothing was sent.</returns>
    public bool TrySend<T>(FrameKind kind, T request, IReplyReceiver receiver)
        where T : IFramePayload
    {
        if (_isLeaving || request.MaxBytes > Frame.MaxRequestBytes || !_requests.TryAdd(receiver, out int id))
            return false;
        _writer.Encode(kind, id, request);
        _writer.Flush();
        return true;
    }

    /// <summary>Sends a copy of a message that has no reply. It never writes on the calling thread, so it may be called under a lock.</summary>
    /// <returns>False if the message is too large, or the connection is not open or not keeping up.</returns>
    public bool TryPost(FrameKind kind, int id, ReadOnlySpan<byte> message)
    {
        if (!IsOpen || message.Length > Frame.MaxRequestBytes || _writer.WaitingBytes > ServedConnection.MaxWaitingBytes)
            return false;
        if (_writer.Append(kind, id, message) && !FlushScope.TryDefer(_writer))
            _work.QueueSending(_writer);
        return true;
    }

    /// <summary>Returns a task that completes when the silo has read the frames sent so far, or the connection has closed.</summary>
    /// <remarks>It never writes on the calling thread. Continuations run on the reading thread, so they must not block.</remarks>
    public Task WhenReceivedAsync()
    {
        TaskCompletionSource pong = new();
        if (AppendPing(pong) && !FlushScope.TryDefer(_writer))
            _work.QueueSending(_writer);
        return pong.Task;
    }

    /// <summary>Closes the connection and fails the requests in flight with <paramref name="reason"/>.</summary>
    public void Close(Exception reason)
    {
        if (_requests.Close() is not { } unanswered)
            return;
        _routesChanged.TrySetResult();
        _batches.Clear(reason);
        while (TakePing() is { } ping)
            ping.SetResult();
        _input.CancelPendingRead();
        if (unanswered.Length > 0)
            _work.Queue(new Failure(unanswered, reason));
    }

    /// <summary>Records that the reader of a shared connection has received bytes.</summary>
    internal void NoteReceived() => _requests.NoteReceived();

    /// <summary>Records that the reader of a shared connection has stopped.</summary>
    internal void OnReaderEnded()
    {
        Close(new IOException("The connection to the silo was closed."));
        _ended.TrySetResult();
    }

    private void Ping()
    {
        if (AppendPing(new TaskCompletionSource()))
            _writer.Flush();
    }

    /// <returns>True if the caller must arrange a flush.</returns>
    private bool AppendPing(TaskCompletionSource pong)
    {
        lock (_pings)
        {
            if (IsClosed)
            {
                pong.SetResult();
                return false;
            }

            _pings.Enqueue(pong);
            return _writer.Append(FrameKind.Ping, 0, []);
        }
    }

    private TaskCompletionSource? TakePing()
    {
        lock (_pings)
            return _pings.TryDequeue(out TaskCompletionSource? ping) ? ping : null;
    }

    private void OnUnresponsive()
    {
        Socket?.DiscardOutputOnClose();
        Close(new RequestLostException("The silo stopped responding."));
    }

    private void OnRead()
    {
        IContinuations? continuations = null;
        try
        {
            Handle(_reading.GetResult(), ref continuations);
        }
        catch (Exception fault)
        {
            Close(fault);
        }

        Read(continuations);
    }

    /// <summary>Reads until a read is pending, and then resumes the callers of the last replies.</summary>
    private void Read(IContinuations? continuations)
    {
        bool isPending = false;
        try
        {
            while (!isPending && !_requests.IsClosed)
            {
#pragma warning disable CA2012 // Consumed once, here or in OnRead.
                ConfiguredValueTaskAwaitable<ReadResult>.ConfiguredValueTaskAwaiter reading = _input.ReadAsync().ConfigureAwait(false).GetAwaiter();
#pragma warning restore CA2012
                isPending = !reading.IsCompleted;
                if (isPending)
                {
                    // From here on another thread may be reading.
                    _reading = reading;
                    reading.UnsafeOnCompleted(_onRead);
                }
                else
                {
                    continuations?.StartElsewhere();
                    continuations = null;
                    Handle(reading.GetResult(), ref continuations);
                }
            }
        }
        catch (Exception fault)
        {
            Close(fault);
        }

        if (!isPending)
            _ended.TrySetResult();
        continuations?.Start();
    }

    private void Handle(in ReadResult read, ref IContinuations? continuations)
    {
        _requests.NoteReceived();
        ReadOnlySequence<byte> input = read.Buffer;
        FrameReader reader = new(input, Frame.MaxReplyBytes);
        using FlushScope scope = FlushScope.Begin();
        try
        {
            while (reader.TryRead(out Frame frame))
                Handle(frame, ref continuations);
        }
        finally
        {
            reader.Dispose();
            _input.AdvanceTo(input.GetPosition(reader.Consumed), input.End);
        }

        if (read.IsCompleted)
            Close(new IOException("The silo closed the connection."));
    }

    /// <summary>Handles a frame that is for the calling side.</summary>
    internal void Handle(in Frame frame, ref IContinuations? continuations)
    {
        switch (frame.Kind)
        {
            case FrameKind.Reply:
                _requests.Remove(frame.Id)?.OnReply(frame.Payload, ref continuations);
                break;
            case FrameKind.Fault:
                string reason = Encoding.UTF8.GetString(frame.Payload[..Math.Min(frame.Payload.Length, ServedConnection.MaxReasonBytes)]);
                _requests.Remove(frame.Id)?.OnFault(new RequestLostException(reason), wasSent: true);
                break;
            case FrameKind.Leaving:
                _isLeaving = true;
                _routesChanged.TrySetResult();
                break;
            case FrameKind.RoutesChanged:
                _routesChanged.TrySetResult();
                break;
            case FrameKind.Pong:
                TakePing()?.SetResult();
                break;
            default:
                throw new InvalidDataException($"The silo sent a {frame.Kind} frame, which is not a reply.");
        }
    }

    /// <summary>Notifies receivers on another thread, because the caller of <see cref="Close"/> may hold locks.</summary>
    private sealed class Failure(IReplyReceiver[] receivers, Exception reason) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            foreach (IReplyReceiver receiver in receivers)
                receiver.OnFault(reason, wasSent: true);
        }
    }
}
