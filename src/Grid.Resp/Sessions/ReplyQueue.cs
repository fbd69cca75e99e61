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

    /// <summary>A message for many subscribers needs more chunks at once than the pool keeps.</summary>
    private readonly ChunkQueue _output = new(keepsSmallChunk: true);
    private PendingReply? _last;
    private ReplyGate? _gate;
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

    /// <summary>Receives the replies once they are in order.</summary>
    private ChunkQueue Ordered => _gate?.Input ?? _output;

    /// <summary>Reserves the next position.</summary>
    public void Reserve(PendingReply reply)
    {
        lock (_lock)
            _pending.Enqueue(_last = reply);
    }

    /// <summary>Adds a complete reply or a message after all earlier replies.</summary>
    /// <param name="bytes">The encoded value.</param>
    /// <param name="isMessage">Whether it may overtake the reply of a blocked command.</param>
    /// <param name="isIndependent">Whether it depends on no data, so that it need not wait for invalidations.</param>
    public void Append(ReadOnlySpan<byte> bytes, bool isMessage = false, bool isIndependent = false)
    {
        DueWork due;
        lock (_lock)
        {
            account.SetOutput(_bytes += bytes.Length);
            if (!_pending.TryPeek(out PendingReply? first) || (isMessage && first.IsBlocking && _pending.Count == 1))
            {
                ChunkQueue target = isIndependent && _gate is { IsEmpty: true } ? _output : Ordered;
                target.Write(bytes);
            }
            else
            {
                if (!_last!.IsComplete || _last.Read is not null)
                    _pending.Enqueue(_last = new PendingReply());
                _last.Keep(bytes);
            }

            due = FindDueWork();
        }

        Start(due);
    }

    /// <summary>Supplies the reply for a reserved position.</summary>
    public void Complete(PendingReply reply, ReadOnlySpan<byte> bytes)
    {
        DueWork due;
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
            Ordered.Write(bytes);
            OnOrdered(reply);
            while (_pending.TryPeek(out PendingReply? next) && next.IsComplete)
            {
                _pending.Dequeue().MoveTo(Ordered);
                OnOrdered(next);
            }

            if (_pending.Count == 0)
                _last = null;
            due = FindDueWork();
        }

        Start(due);
    }

    /// <summary>Makes later output wait for the invalidations of a client's cache.</summary>
    public ReplyGate AddGate(Tracker tracker)
    {
        lock (_lock)
            return _gate = new ReplyGate(this, _lock, tracker);
    }

    /// <summary>Releases the output that the gate holds, and lets later output pass.</summary>
    public void RemoveGate()
    {
        lock (_lock)
        {
            _gate?.ReleaseAll();
            _gate = null;
        }

        StartWriting();
    }

    /// <summary>Records that the client may cache the reply that was last reserved or added.</summary>
    public void EndRead(CachedRead read)
    {
        DueWork due;
        lock (_lock)
        {
            if (_last is null)
                _gate?.EndRead(read);
            else if (_last.Read is null)
                _last.Read = read;
            else
                AddEmptyReply().Read = read;
            due = FindDueWork();
        }

        Start(due);
    }

    /// <summary>Adds a message before all replies that the gate has not released. The caller holds the lock.</summary>
    public void AppendAhead(ReadOnlySpan<byte> message)
    {
        account.SetOutput(_bytes += message.Length);
        _output.Write(message);
    }

    /// <summary>Takes back output from the gate. The caller holds the lock.</summary>
    public void Release(ReadOnlySpan<byte> bytes) => _output.Write(bytes);

    /// <summary>Starts to write the output that the gate has added. The caller must not hold the lock.</summary>
    public void StartWriting()
    {
        bool isDue;
        lock (_lock)
            isDue = BeginWriting();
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

    /// <summary>Stands for the reply to a muted command.</summary>
    private PendingReply AddEmptyReply()
    {
        _pending.Enqueue(_last = new PendingReply());
        _last.Keep([]);
        return _last;
    }

    private void OnOrdered(PendingReply reply)
    {
        if (reply.Read is { } read)
            _gate?.EndRead(read);
    }

    private DueWork FindDueWork() => new(BeginWriting(), _gate is { } gate && gate.TryStart() ? gate : null);

    private void Start(DueWork due)
    {
        if (due.IsWrite)
            onOutput();
        _ = due.Gate?.RunAsync();
    }

    private bool BeginWriting() => !_output.IsEmpty && !_isWriting && (_isWriting = true);

    /// <summary>The work that a caller starts after it has released the lock.</summary>
    private readonly record struct DueWork(bool IsWrite, ReplyGate? Gate);
}
