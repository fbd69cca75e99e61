using System.IO.Pipelines;
using System.Net.Sockets;
using System.Threading.Tasks.Sources;

namespace Grid.Transport.Sockets;

/// <summary>Reads a socket when an <see cref="ISocketWatcher"/> reports new bytes, or with the asynchronous I/O of .NET if none watches it.</summary>
/// <remarks>
/// A read resumes on the thread pool until <see cref="RunInline"/> is called. A connection that was aborted here, or reset by the peer,
/// looks like the end of the stream. One read may be pending at a time, and the other methods are thread-safe.
/// </remarks>
/// <param name="socket">The socket, in non-blocking mode. The reader does not own it.</param>
/// <param name="abort">Aborts the connection after a receive has failed.</param>
public sealed class SocketReader(Socket socket, Action abort) : PipeReader, IValueTaskSource<ReadResult>
{
    private readonly Lock _lock = new();
    private readonly ReceiveBuffer _buffer = new();
    private ManualResetValueTaskSourceCore<ReadResult> _read;
    private CancellationTokenRegistration _cancellation;
    private Receiver? _receiver;

    /// <summary>Removes the socket from its loop. Null if no loop watches it.</summary>
    private Action? _unwatch;
    private bool _isReadable;
    private bool _isEndReadable;
    private volatile bool _isInline;

    /// <summary>Whether an asynchronous receive is using the buffer. It outlasts a read that is canceled.</summary>
    private bool _isReceiving;
    private bool _isWaiting;
    private bool _isCanceled;
    private bool _hasEnded;
    private bool _hasFailed;
    private bool _isCompleted;

    /// <summary>Makes reads wait for <see cref="OnReadable"/>. Call this before the first read.</summary>
    /// <param name="unwatch">Removes the socket from its loop.</param>
    public void JoinLoop(Action unwatch) => _unwatch = unwatch;

    /// <summary>Resumes reads on the loop's thread from now on. The reader must then never block.</summary>
    public void RunInline() => _isInline = true;

    /// <summary>Makes the pending read and later ones use the asynchronous I/O of .NET.</summary>
    public void LeaveLoop()
    {
        Action? unwatch;
        lock (_lock)
            (unwatch, _unwatch) = (_unwatch, null);
        unwatch?.Invoke();
        Resume(inline: false);
    }

    /// <summary>Called by the loop when bytes have arrived or the stream has ended.</summary>
    public void OnReadable(bool hasEnded) => Resume(_isInline, isReadable: true, isEndReadable: hasEnded);

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<ReadResult>(cancellationToken);
        ReadResult result;
        bool isReady;
        lock (_lock)
        {
            if (_isCompleted || _isWaiting)
                throw new InvalidOperationException("The reader is completed, or another read is pending.");
            Receive();
            isReady = TryTake(out result);
            if (!isReady)
            {
                _read.Reset();
                _isWaiting = true;
            }
        }

        if (isReady)
            return new(AbortIfFailed(result));
        if (cancellationToken.CanBeCanceled)
            _cancellation = cancellationToken.UnsafeRegister(static (reader, token) => ((SocketReader)reader!).OnCanceled(token), this);
        return new(this, _read.Version);
    }

    public override bool TryRead(out ReadResult result)
    {
        lock (_lock)
            return TryTake(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        lock (_lock)
        {
            _buffer.Advance(consumed, examined);
            if (!_isReceiving)
                _buffer.FreeIfEmpty();
        }
    }

    public override void CancelPendingRead()
    {
        lock (_lock)
            _isCanceled = true;
        Resume(inline: false);
    }

    public override void Complete(Exception? exception = null)
    {
        lock (_lock)
        {
            _isCompleted = _hasEnded = true;
            if (!_isReceiving)
                _buffer.Clear();
        }

        Resume(inline: false);
    }

    ReadResult IValueTaskSource<ReadResult>.GetResult(short token)
    {
        _cancellation.Dispose();
        _cancellation = default;
        return AbortIfFailed(_read.GetResult(token));
    }

    ValueTaskSourceStatus IValueTaskSource<ReadResult>.GetStatus(short token) => _read.GetStatus(token);

    void IValueTaskSource<ReadResult>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _read.OnCompleted(continuation, state, token, flags);

    private ReadResult AbortIfFailed(in ReadResult result)
    {
        if (_hasFailed)
            abort();
        return result;
    }

    /// <summary>Completes the pending read, if there is one and it has a result.</summary>
    private void Resume(bool inline, bool isReadable = false, bool isEndReadable = false)
    {
        ReadResult result = default;
        Exception? fault = null;
        lock (_lock)
        {
            _isReadable |= isReadable;

            // The end may share its only event with the last bytes.
            _isEndReadable |= isEndReadable;
            if (!_isWaiting)
                return;
            try
            {
                Receive();
            }
            catch (OutOfMemoryException exhausted)
            {
                fault = exhausted;
            }

            if (fault is null && !TryTake(out result))
                return;
            _isWaiting = false;
        }

        _read.RunContinuationsAsynchronously = !inline;
        if (fault is null)
            _read.SetResult(result);
        else
            _read.SetException(fault);
    }

    private void OnCanceled(CancellationToken token)
    {
        lock (_lock)
        {
            if (!_isWaiting)
                return;
            _isWaiting = false;
        }

        _read.RunContinuationsAsynchronously = true;
        _read.SetException(new OperationCanceledException(token));
    }

    private bool TryTake(out ReadResult result)
    {
        bool isReady = _buffer.HasUnexamined || _isCanceled || _hasEnded;
        result = isReady ? new ReadResult(_buffer.Bytes, _isCanceled, _hasEnded) : default;
        _isCanceled = false;
        return isReady;
    }

    /// <summary>Receives more bytes, or starts to, unless a read has a result without them.</summary>
    private void Receive()
    {
        if (_buffer.HasUnexamined || _isCanceled || _hasEnded || _isReceiving)
            return;
        try
        {
            if (_unwatch is null)
                StartReceive();
            else if (_isReadable || _isEndReadable)
                ReceiveAvailable();
        }
        catch (Exception fault) when (fault is SocketException or ObjectDisposedException)
        {
            _hasEnded = _hasFailed = true;
        }
    }

    private void ReceiveAvailable()
    {
        Span<byte> space = _buffer.GetSpace().Span;
        int received = SocketCalls.Receive(socket, space, out SocketError error);

        // A shorter result proves that the socket is drained, which saves a system call for each request.
        _isReadable = received == space.Length;
        if (error == SocketError.WouldBlock)
            _buffer.FreeIfEmpty();
        else
            Commit(received, error);
    }

    private void StartReceive()
    {
        _receiver ??= new Receiver(this);
        _receiver.SetBuffer(_buffer.GetSpace());
        _isReceiving = socket.ReceiveAsync(_receiver);
        if (!_isReceiving)
            Commit(_receiver.BytesTransferred, _receiver.SocketError);
    }

    private void OnReceived(SocketAsyncEventArgs receiver)
    {
        lock (_lock)
        {
            _isReceiving = false;
            Commit(receiver.BytesTransferred, receiver.SocketError);
        }

        Resume(inline: true);
    }

    private void Commit(int received, SocketError error)
    {
        _hasFailed = error != SocketError.Success;
        if (_hasFailed || received == 0)
            _hasEnded = true;
        else
            _buffer.Commit(received);
    }

    private sealed class Receiver(SocketReader reader) : SocketAsyncEventArgs(unsafeSuppressExecutionContextFlow: true)
    {
        protected override void OnCompleted(SocketAsyncEventArgs e) => reader.OnReceived(e);
    }
}
