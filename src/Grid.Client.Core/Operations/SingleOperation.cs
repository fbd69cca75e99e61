using System.Collections.Concurrent;
using System.Threading.Tasks.Sources;
using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>
/// A call with one operation, and the source of its <see cref="ValueTask{TResult}"/>. It returns to the pool when its result is read.
/// </summary>
/// <typeparam name="T">The result type.</typeparam>
internal sealed class SingleOperation<T> : PendingOperation, IValueTaskSource<T>
{
    private const int LocalMax = 64;
    private const int SharedMax = 8192;

    private static readonly ConcurrentQueue<SingleOperation<T>> Shared = new();

    [ThreadStatic]
    private static Stack<SingleOperation<T>>? _local;

    private ManualResetValueTaskSourceCore<T> _core;
    private ResultReader<T> _reader = null!;
    private T _result = default!;
    private Exception? _error;
    private IRecipient? _recipient;
    private bool _reusable;

    private SingleOperation()
    {
    }

    /// <summary>The caller's task. It can be awaited only once.</summary>
    public ValueTask<T> Task => new(this, _core.Version);

    public override IRecipient? Recipient => _recipient;

    public override bool CanCompleteInline => true;

    /// <summary>Rents an instance and initializes it for a call.</summary>
    public static SingleOperation<T> Rent(
        ClientCalls calls,
        string keyspace,
        OperationKind kind,
        in CallSettings settings,
        ResultReader<T> reader,
        object? state,
        CancellationToken token,
        IRecipient? recipient = null,
        string? command = null)
    {
        Stack<SingleOperation<T>> local = _local ??= new(LocalMax);
        if (!local.TryPop(out SingleOperation<T>? operation) && !Shared.TryDequeue(out operation))
            operation = new();
        operation._reader = reader;
        if (recipient is not null)
            operation._recipient = recipient;
        operation.Begin(calls, keyspace, kind, settings, state, token, command: command);
        return operation;
    }

    public override bool Accept(int index, int shard, in OperationResult result)
    {
        if (!TryClaim())
            return false;
        _error = ResultErrors.Of(this, shard, result);
        if (_error is not null)
            return true;
        try
        {
            _result = _reader(this, result);
        }
        catch (Exception e)
        {
            _error = ResultErrors.Unreadable(this, shard, e);
        }

        return true;
    }

    public override bool Fail(int index, Exception error)
    {
        if (!TryClaim())
            return false;
        _error = error;
        return true;
    }

    public override void Signal()
    {
        ReportOver(_error);
        _reusable = StopListening();
        if (_error is { } error)
            _core.SetException(error);
        else
            _core.SetResult(_result);
    }

    protected override void SetCancelled(OperationCanceledException error) => _error = error;

    public T GetResult(short token)
    {
        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            if (_reusable)
                Return();
        }
    }

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    private void Return()
    {
        _reusable = false;
        _result = default!;
        _error = null;
        _recipient = null;
        _core.Reset();
        Stack<SingleOperation<T>> local = _local ??= new(LocalMax);
        if (local.Count < LocalMax)
            local.Push(this);
        else if (Shared.Count < SharedMax)
            Shared.Enqueue(this);
    }
}
