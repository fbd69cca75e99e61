using System.Diagnostics;
using Grid.Client.Telemetry;
using Grid.Formats.Operations;
using Grid.Transport.Telemetry;

namespace Grid.Client.Operations;

/// <summary>A call in progress, with one or more operations of the same kind. Each operation is one entry in a batch.</summary>
/// <remarks>
/// The thread that changes <see cref="_phase"/> from pending to claimed completes the call: either the pipeline with the last result or the
/// cancellation callback. An entry belongs to one batch at a time and receives one result.
/// </remarks>
internal abstract class PendingOperation
{
    private const int Pending = 0;
    private const int Claimed = 1;

    private int _phase;
    private CancellationToken _token;
    private CancellationTokenRegistration _registration;
    private ClientCalls? _calls;
    private long _began;

    public string Keyspace { get; private set; } = "";

    public OperationKind Kind { get; private set; }

    /// <summary>The number of operations in the call.</summary>
    public virtual int OperationCount => 1;

    /// <summary>The caller of a command that the pipeline must withdraw or resolve instead of abandoning it, or null.</summary>
    public virtual IRecipient? Recipient => null;

    /// <summary>Whether the thread that starts the call may also send and complete it.</summary>
    /// <remarks>True for a call that only resumes its awaiter. False for one whose callbacks take locks or start other calls.</remarks>
    public virtual bool CanCompleteInline => false;

    /// <summary>Whether a get may be a direct read. Its starting thread then reads a local primary, and completes no other call.</summary>
    public virtual bool CanReadDirectly => CanCompleteInline;

    /// <summary>Whether a local primary may execute the call on a shared thread even if its scope is wider than a key.</summary>
    public virtual bool IsShortInAnyScope => false;

    /// <summary>Whether the call is a read that will return the cached value of its key if a later read does.</summary>
    public virtual bool FollowsCache => false;

    /// <summary>Whether the call has several keys. False for a call on all shards.</summary>
    public bool IsOfManyKeys { get; private set; }

    /// <summary>
    /// The keys of a command that has several, starting with the operation's own. Null if they share a shard under any routing.
    /// </summary>
    public CallKey[]? Keys => Order?.RoutedKeys;

    /// <summary>The facts that narrow the scope of the request, or null.</summary>
    public OrderContext? Order { get; set; }

    /// <summary>Whether the caller chose the shards, so that a change to the routing does not move the call.</summary>
    public bool IsShardBound { get; set; }

    /// <summary>The call's settings. Operations with a different durability or read mode do not share a batch.</summary>
    public CallSettings Settings { get; private set; }

    /// <summary>The deadline, on the dispatcher's clock.</summary>
    public long DeadlineMs { get; set; }

    /// <summary>The call's position in the order in which the client's calls were started.</summary>
    public long Position { get; set; }

    /// <summary>State for the result reader, such as a destination buffer or a serializer.</summary>
    public object? State { get; private set; }

    /// <summary>The call's span, or null if it is not traced.</summary>
    public Activity? Span { get; private set; }

    /// <summary>Whether the operation modifies data and therefore must not be applied twice.</summary>
    public bool IsWrite => Kind is (>= OperationKind.Set and <= OperationKind.Clear) or OperationKind.WriteCommand;

    /// <summary>Whether the call has completed from the caller's point of view.</summary>
    public bool IsOver => Volatile.Read(ref _phase) != Pending;

    /// <summary>Sets the result of entry <paramref name="index"/>. Returns true if <see cref="Signal"/> must now be called.</summary>
    public abstract bool Accept(int index, int shard, in OperationResult result);

    /// <summary>Fails entry <paramref name="index"/>. Returns true if <see cref="Signal"/> must now be called.</summary>
    public abstract bool Fail(int index, Exception error);

    /// <summary>Completes the caller's task. The completing thread must not use this object afterwards.</summary>
    public abstract void Signal();

    /// <inheritdoc cref="PoolDelay.Describe"/>
    public string DescribeStarvation() => _calls?.PoolDelay?.Describe(Settings.TimeoutMs) ?? "";

    /// <summary>Initializes the call and registers for cancellation. Its span is named after the command, or else the kind.</summary>
    public void Begin(
        ClientCalls calls,
        string keyspace,
        OperationKind kind,
        in CallSettings settings,
        object? state,
        CancellationToken token,
        int count = 1,
        string? command = null)
    {
        _calls = calls;
        _phase = Pending;
        Keyspace = keyspace;
        Kind = kind;
        IsShardBound = false;
        Order = null;
        Settings = settings;
        State = state;
        _began = calls.Meter.Now();
        IsOfManyKeys = count > 1 && kind is not (OperationKind.Clear or OperationKind.Scan or OperationKind.Statistics);
        Span = GridSpans.StartCall(keyspace, command ?? calls.Meter.NameOf(kind, IsOfManyKeys), count);
        if (!token.CanBeCanceled)
            return;
        _token = token;
        _registration = token.UnsafeRegister(static operation => ((PendingOperation)operation!).Cancel(), this);
    }

    /// <summary>Initializes an object that represents another call in a pipeline. That call keeps the cancellation and the telemetry.</summary>
    protected void StandFor(PendingOperation call, string keyspace) =>
        (Keyspace, Kind, Settings, DeadlineMs, Position, Span) = (keyspace, call.Kind, call.Settings, call.DeadlineMs, call.Position, call.Span);

    /// <summary>Initializes only what a result reader uses, for a call without telemetry or cancellation.</summary>
    protected void Describe(string keyspace, OperationKind kind, object? state) => (Keyspace, Kind, State) = (keyspace, kind, state);

    /// <summary>Initializes a call without a caller, and so without telemetry or cancellation.</summary>
    protected void Describe(string keyspace, OperationKind kind, in CallSettings settings)
    {
        Describe(keyspace, kind, state: null);
        Settings = settings;
    }

    /// <summary>Claims the right to complete the call. Returns false if another thread has claimed it.</summary>
    protected bool TryClaim() => Interlocked.CompareExchange(ref _phase, Claimed, Pending) == Pending;

    /// <summary>Records the call's outcome in telemetry. Call this before completing the task.</summary>
    protected void ReportOver(Exception? error)
    {
        if (_began != 0 || error is not null)
            _calls!.Meter.OnOver(Keyspace, Kind, IsOfManyKeys, _began, error);
        if (error is GridException failure)
            _calls!.OnFailed?.Invoke(failure, Settings.TimeoutMs);
        EndSpan(error);
    }

    /// <summary>Ends the call's span, if it has one.</summary>
    protected void EndSpan(Exception? error)
    {
        if (Span is null)
            return;

        // Waits, watches and queries cancel the reads that they no longer need.
        if (error is OperationCanceledException && !IsWrite)
            GridSpans.StopWithOutcome(Span, ClientMeter.ErrorTypeOf(error));
        else
            GridSpans.Stop(Span, error is null ? null : ClientMeter.ErrorTypeOf(error));
        Span = null;
    }

    /// <summary>Unregisters from cancellation. Returns false if the callback may be running, so this object must not be reused.</summary>
    protected bool StopListening()
    {
        State = null;
        if (_token == default)
            return true;
        _token = default;
        return _registration.Unregister();
    }

    /// <summary>Stores the exception that <see cref="Signal"/> reports.</summary>
    protected abstract void SetCancelled(OperationCanceledException error);

    private void Cancel()
    {
        CancellationToken token = _token;
        if (!TryClaim())
            return;
        SetCancelled(new OperationCanceledException(
            $"{Kind} on keyspace '{Keyspace}' was cancelled.{(IsWrite ? " If it was already sent, it may have taken effect." : "")}", token));
        _calls!.NoteAbandoned();
        CompletionRun.Queue(_calls.Work, this);
    }
}

/// <summary>Converts a wire result to the caller's result type. The result's spans are valid only during the call.</summary>
internal delegate T ResultReader<out T>(PendingOperation operation, in OperationResult result);

/// <summary>Receives the wire result for one key of a multi-key call. The result's spans are valid only during the call.</summary>
internal delegate void ResultObserver(int index, in OperationResult result);
