using System.Threading.Tasks.Sources;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Primaries;

namespace Grid.Silo.Requests;

/// <summary>
/// One bundle in progress on this silo. Collects the replies to its batches and returns those that are ready to the original call and to
/// later collect calls.
/// </summary>
/// <remarks>
/// <para>The call is answered immediately when all replies are ready, or when all batches have executed and some replies are ready. The
/// ready replies are then reads, and the rest wait for commits and arrive almost together. Otherwise, the first response is sent after
/// <see cref="PartialMs"/>, even if it is empty, so that a slow shard does not delay the caller's next bundle. Later responses are sent
/// after the same delay if they have replies, and after <see cref="EmptyMs"/> in any case to show that the silo is alive.</para>
/// <para>Thread-safe.</para>
/// </remarks>
internal sealed class FrontCall : IValueTaskSource<BatchBundle>
{
    /// <summary>How long replies wait for the rest of their bundle, in milliseconds.</summary>
    public const int PartialMs = 5;

    /// <summary>How long a collect call waits for a reply, in milliseconds.</summary>
    public const int EmptyMs = 500;

    /// <summary>How long uncollected replies are kept, in milliseconds.</summary>
    public const int ForgottenMs = 60_000;

    private const int SequenceBits = 16;

    private readonly Lock _lock = new();
    private readonly FrontCalls _calls;
    private readonly int _count;
    private ManualResetValueTaskSourceCore<BatchBundle> _source;
    private BatchBundle _ready;
    private int _answered;
    private int _executed;
    private bool _waiting = true;
    private bool _answeredOnce;
    private bool _over;
    private long _sinceMs;

    private long _ticket;

    public FrontCall(FrontCalls calls, long id, int count, long nowMs)
    {
        _calls = calls;
        _count = count;
        Id = id;
        _ticket = id << SequenceBits;
        _sinceMs = nowMs;
        _ready = new BatchBundle(count);
    }

    /// <summary>The ID shared by all tickets of this call; see <see cref="IdOf"/>.</summary>
    public long Id { get; }

    /// <summary>Returns the call ID of a ticket. The low bits count responses, so that each ticket is valid once.</summary>
    public static long IdOf(long ticket) => ticket >> SequenceBits;

    /// <summary>The task of the currently waiting call.</summary>
    public ValueTask<BatchBundle> Task => new(this, _source.Version);

    /// <summary>Returns the reply token for the batch at <paramref name="place"/>.</summary>
    public ReplyToken At(int place, bool canExecuteInline) => new Slot(this, place, canExecuteInline);

    /// <summary>Waits for more replies.</summary>
    public ValueTask<BatchBundle> Collect(long ticket, long nowMs)
    {
        lock (_lock)
        {
            if (_waiting || _over || ticket != _ticket)
                throw new InvalidOperationException($"Ticket {ticket:x} has already been used.");
            _source.Reset();
            _waiting = true;
            _sinceMs = nowMs;
            ValueTask<BatchBundle> task = Task;
            AnswerIf(_answered == _count);
            return task;
        }
    }

    /// <summary>Applies the timeouts. Returns false if the remaining replies were never collected and have been discarded.</summary>
    public bool Tick(long nowMs)
    {
        lock (_lock)
        {
            if (_over)
                return true;
            long waited = nowMs - _sinceMs;
            if (_waiting)
            {
                AnswerIf(waited >= (_ready.Count > 0 || !_answeredOnce ? PartialMs : EmptyMs));
                return true;
            }

            if (waited < ForgottenMs)
                return true;
            _over = true;
            _ready.ReleaseReceived();
            return false;
        }
    }

    /// <summary>Answers the waiting call with the ready replies at shutdown, and discards later replies.</summary>
    public void End()
    {
        lock (_lock)
        {
            AnswerIf(due: true);
            if (!_over)
                _ready.ReleaseReceived();
            _over = true;
        }
    }

    /// <summary>Adds the reply to a batch.</summary>
    public void Reply(int place, PooledBuffer reply)
    {
        lock (_lock)
        {
            if (_over)
            {
                reply.ReleaseReceived();
                return;
            }

            _answered++;
            _ready.Add(place, reply);
            AnswerIf(_answered == _count);
        }
    }

    /// <summary>Counts an executed batch. Only the last one triggers any work.</summary>
    private void NoteExecuted()
    {
        if (Interlocked.Increment(ref _executed) != _count)
            return;
        lock (_lock)
            AnswerIf(!_answeredOnce && _ready.Count > 0);
    }

    private void AnswerIf(bool due)
    {
        if (!due || !_waiting || _over)
            return;
        BatchBundle ready = _ready;
        _waiting = false;
        _answeredOnce = true;
        _sinceMs = _calls.NowMs;
        if (_answered == _count)
        {
            _over = true;
            _calls.Forget(this);
        }
        else
        {
            ready.WithTicket(++_ticket);
            _ready = new BatchBundle(_count - _answered);
        }

        _source.SetResult(ready);
    }

    BatchBundle IValueTaskSource<BatchBundle>.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<BatchBundle>.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource<BatchBundle>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);

    private sealed class Slot(FrontCall call, int place, bool canExecuteInline) : ReplyToken
    {
        public override bool CanExecuteInline => canExecuteInline;

        public override void OnExecuted() => call.NoteExecuted();

        protected override void Answer(PooledBuffer reply) => call.Reply(place, reply);
    }
}
