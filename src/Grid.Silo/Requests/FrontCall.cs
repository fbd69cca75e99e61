using System.Diagnostics;
using System.Threading.Tasks.Sources;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Requests;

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
internal sealed class FrontCall(FrontCalls calls, int count) : IValueTaskSource<BatchBundle>
{
    /// <summary>How long replies wait for the rest of their bundle, in milliseconds.</summary>
    public const int PartialMs = 5;

    /// <summary>How long a collect call waits for a reply, in milliseconds.</summary>
    public const int EmptyMs = 500;

    /// <summary>How long uncollected replies are kept, in milliseconds.</summary>
    public const int ForgottenMs = 60_000;

    private const int SequenceBits = 16;

    private readonly Lock _lock = new();
    private readonly long _arrivedAt = Stopwatch.GetTimestamp();
    private ManualResetValueTaskSourceCore<BatchBundle> _source;
    private BatchBundle _ready = new(count);

    /// <summary>The quotas of the ready replies. A client that never collects its replies cannot send more.</summary>
    private List<IDisposable>? _quotas;
    private string? _denial;
    private int _denied;
    private int _answered;
    private int _executed;
    private bool _waiting;
    private bool _answeredOnce;
    private bool _over;
    private long _sinceMs;
    private long _ticket;

    /// <summary>The ID shared by all tickets of this call, or 0 if it is not registered; see <see cref="IdOf"/>.</summary>
    public long Id { get; private set; }

    /// <summary>The only sender that may collect the replies. Tickets are sequential, so others could guess them.</summary>
    public object? Owner { get; init; }

    /// <summary>Whether the caller wants a single response with all replies, so that no timeout applies.</summary>
    public bool IsHeld { get; init; }

    private bool IsComplete => _answered == count;

    private bool HasEarlyReplies => !IsHeld && !_answeredOnce && _ready.Count > 0 && Volatile.Read(ref _executed) == count;

    /// <summary>Returns the call ID of a ticket. The low bits count responses, so that each ticket is valid once.</summary>
    public static long IdOf(long ticket) => ticket >> SequenceBits;

    /// <summary>Returns the reply token for the batch at <paramref name="place"/>.</summary>
    public ServedBatch At(int place, int bytes, bool canExecuteInline) => new Slot(this, place, bytes, canExecuteInline);

    /// <summary>Returns the first response, once all batches are dispatched. Registers the call only if replies are missing.</summary>
    public ValueTask<BatchBundle> RespondAsync()
    {
        lock (_lock)
        {
            if (IsComplete)
                return Wait();
            Id = calls.Register(this);
            _ticket = Id << SequenceBits;
            ValueTask<BatchBundle> response = Wait();
            if (Id == 0)
                End();
            return response;
        }
    }

    /// <summary>Waits for more replies.</summary>
    public ValueTask<BatchBundle> Collect(long ticket)
    {
        lock (_lock)
        {
            if (_waiting || _over || ticket != _ticket)
                throw new InvalidOperationException($"Ticket {ticket:x} has already been used.");
            return Wait();
        }
    }

    /// <summary>Applies the timeouts.</summary>
    public void Tick(long nowMs)
    {
        lock (_lock)
        {
            long waited = nowMs - _sinceMs;
            if (_waiting)
                AnswerIf(waited >= (_ready.Count > 0 || !_answeredOnce ? PartialMs : EmptyMs));
            else if (waited >= ForgottenMs)
                End();
        }
    }

    /// <summary>Answers the waiting call, if any, with the ready replies, and discards all others.</summary>
    public void End()
    {
        lock (_lock)
        {
            AnswerIf(due: true);
            if (_over)
                return;
            _over = true;
            _ready.ReleaseReceived();
            ReleaseQuotas();
            calls.Forget(this);
        }
    }

    private ValueTask<BatchBundle> Wait()
    {
        _source.Reset();
        _waiting = true;
        _sinceMs = calls.NowMs;
        ValueTask<BatchBundle> response = new(this, _source.Version);
        AnswerIf(IsComplete || HasEarlyReplies);
        return response;
    }

    private void Reply(int place, PooledBuffer reply, IDisposable? quota)
    {
        lock (_lock)
        {
            if (_over)
            {
                reply.ReleaseReceived();
                quota?.Dispose();
                return;
            }

            _answered++;
            _ready.Add(place, reply);
            if (quota is not null)
                (_quotas ??= []).Add(quota);
            AnswerIf(IsComplete);
        }
    }

    /// <summary>Gives a batch an empty reply. The call fails with the reason only if that is true of all its batches.</summary>
    private void Deny(int place, string reason)
    {
        lock (_lock)
        {
            _denied++;
            _denial = reason;
            Reply(place, PooledBuffer.RentReceived(0), quota: null);
        }
    }

    /// <summary>Counts an executed batch. Only the last one triggers any work.</summary>
    private void NoteExecuted()
    {
        if (Interlocked.Increment(ref _executed) != count)
            return;
        lock (_lock)
            AnswerIf(HasEarlyReplies);
    }

    private void ReleaseQuotas()
    {
        _quotas?.ForEach(static quota => quota.Dispose());
        _quotas = null;
    }

    private void AnswerIf(bool due)
    {
        if (!due || !_waiting || _over)
            return;
        BatchBundle ready = _ready;
        _waiting = false;
        _answeredOnce = true;
        _over = IsComplete;
        ReleaseQuotas();
        if (!_over)
        {
            _sinceMs = calls.NowMs;
            ready.WithTicket(++_ticket);
            _ready = new BatchBundle(count - _answered);
        }
        else if (Id != 0)
        {
            calls.Forget(this);
        }

        if (_denied == count)
            _source.SetException(new GridAccessDeniedException(_denial!));
        else
            _source.SetResult(ready);
    }

    BatchBundle IValueTaskSource<BatchBundle>.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<BatchBundle>.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource<BatchBundle>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);

    private sealed class Slot(FrontCall call, int place, int bytes, bool canExecuteInline) : ServedBatch(bytes, call._arrivedAt)
    {
        public override bool CanExecuteInline => canExecuteInline;

        public override void OnExecuted() => call.NoteExecuted();

        public override void Fail(string reason) => call.Deny(place, reason);

        protected override void Answer(PooledBuffer reply) => call.Reply(place, reply, Quota);
    }
}
