using System.Threading.Tasks.Sources;
using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>A call with several operations of one kind: one for each key or one for each shard.</summary>
/// <typeparam name="T">The result type of each operation.</typeparam>
/// <param name="count">The number of operations.</param>
/// <param name="reader">Converts each result.</param>
/// <param name="unreadable">Creates the result for a value that cannot be deserialized, or null to fail that operation.</param>
internal sealed class ManyOperation<T>(int count, ResultReader<T> reader, Func<GridSerializationException, T>? unreadable = null) : PendingOperation, IValueTaskSource<T[]>
{
    private T[] _results = new T[count];
    private readonly Lock _failuresLock = new();
    private ManualResetValueTaskSourceCore<T[]> _core;
    private List<GridFailure>? _failures;
    private OperationCanceledException? _cancelled;
    private int _left = count;

    /// <summary>The caller's task. It can be awaited only once.</summary>
    public ValueTask<T[]> Task => new(this, _core.Version);

    /// <summary>Receives each result before it is converted.</summary>
    public ResultObserver? Observer { get; init; }

    public override int OperationCount => _results.Length;

    public override bool CanCompleteInline => true;

    /// <summary>Changes the number of operations, before any has been started.</summary>
    public void Resize(int operations)
    {
        if (operations != _results.Length)
            (_results, _left) = (new T[operations], operations);
    }

    public override bool Accept(int index, int shard, in OperationResult result)
    {
        if (IsOver)
            return false;
        Observer?.Invoke(index, result);
        Exception? error = ResultErrors.Of(this, shard, result);
        try
        {
            if (error is null)
                _results[index] = reader(this, result);
        }
        catch (Exception e)
        {
            error = ResultErrors.Unreadable(this, shard, e, index);
            if (error is GridSerializationException bad && unreadable is not null)
            {
                _results[index] = unreadable(bad);
                error = null;
            }
        }

        return error is null ? EndOne() : Fail(index, error);
    }

    public override bool Fail(int index, Exception error)
    {
        lock (_failuresLock)
            (_failures ??= []).Add(new GridFailure(index, error));
        return EndOne();
    }

    public override void Signal()
    {
        Exception? error = _cancelled ?? (Exception?)(_failures is { } failures ? MakeError(failures) : null);
        ReportOver(error);
        StopListening();
        if (error is not null)
            _core.SetException(error);
        else
            _core.SetResult(_results);
    }

    protected override void SetCancelled(OperationCanceledException error) => _cancelled = error;

    public T[] GetResult(short token) => _core.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    private bool EndOne() => Interlocked.Decrement(ref _left) == 0 && TryClaim();

    private GridManyException MakeError(List<GridFailure> failures)
    {
        failures.Sort(static (a, b) => a.Index.CompareTo(b.Index));
        return GridManyException.Of(Keyspace, _results.Length, IsWrite, failures);
    }
}
