using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>Puts a connection's replies into the order of their commands, and buffers them until they are written.</summary>
/// <remarks>Thread-safe. It takes no lock of a session, and calls <paramref name="onOutput"/> outside its own.</remarks>
/// <param name="onOutput">Called when output becomes available and no earlier call is still unanswered by <see cref="Take"/>.</param>
/// <param name="account">Counts the memory.</param>
internal sealed class ReplyQueue(Action onOutput, RespBuffers.Account account)
{
    private const int MaxRetainedReplies = 64;

    private readonly Lock _lock = new();
    private readonly Queue<PendingReply> _pending = new();
    private readonly ChunkQueue _output = new();
    private PendingReply? _last;
    private bool _isWriting;
    private long _bytes;
    private int _writtenBytes;

    /// <summary>The number of replies that are incomplete or wait for an earlier one. Adjacent complete replies count once.</summary>
    public int Count => _pending.Count;

    /// <summary>The size of all complete replies that have not been written.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Whether every reply has been written.</summary>
    public bool IsDrained
    {
        get
        {
            lock (_lock)
                return _pending.Count == 0 && _bytes == 0;
        }
    }

    /// <summary>Reserves the next position.</summary>
    public void Reserve(PendingReply reply)
    {
        lock (_lock)
            _pending.Enqueue(_last = reply);
    }

    /// <summary>Adds a complete reply or a message after all earlier replies.</summary>
    /// <param name="bytes">The encoded value.</param>
    /// <param name="isMessage">Whether it may overtake the reply of a blocked command.</param>
    public void Append(ReadOnlySpan<byte> bytes, bool isMessage = false)
    {
        bool isDue;
        lock (_lock)
        {
            account.SetOutput(_bytes += bytes.Length);
            if (!_pending.TryPeek(out PendingReply? first) || (isMessage && first.IsBlocking && _pending.Count == 1))
            {
                _output.Write(bytes);
            }
            else
            {
                if (!_last!.IsComplete)
                    _pending.Enqueue(_last = new PendingReply());
                _last.Keep(bytes);
            }

            isDue = BeginWriting();
        }

        if (isDue)
            onOutput();
    }

    /// <summary>Supplies the reply for a reserved position.</summary>
    public void Complete(PendingReply reply, ReadOnlySpan<byte> bytes)
    {
        bool isDue;
        bytes = reply.IsMuted ? default : bytes;
        lock (_lock)
        {
            account.SetOutput(_bytes += bytes.Length);
            if (_pending.Peek() != reply)
            {
                reply.Keep(bytes);
                return;
            }

            _pending.Dequeue();
            _output.Write(bytes);
            while (_pending.TryPeek(out PendingReply? next) && next.IsComplete)
                _pending.Dequeue().MoveTo(_output);
            if (_pending.Count == 0)
                _last = null;
            isDue = BeginWriting();
        }

        if (isDue)
            onOutput();
    }

    /// <summary>Takes the next chunk of output, which the caller releases. Call this again after writing it, until it returns null.</summary>
    public PooledBuffer? Take()
    {
        lock (_lock)
        {
            PooledBuffer? taken = _output.Take();
            account.SetOutput(_bytes -= _writtenBytes);
            _writtenBytes = taken?.Length ?? 0;
            _isWriting = taken is not null;
            if (_pending.Count == 0 && _pending.Capacity > 4 * MaxRetainedReplies)
                _pending.TrimExcess(MaxRetainedReplies);
            return taken;
        }
    }

    private bool BeginWriting() => !_output.IsEmpty && !_isWriting && (_isWriting = true);
}
