using System.Collections.Concurrent;
using Grid.Formats.Operations;
using Grid.Transport;
using Grid.Transport.Sockets;

namespace Grid.Client.Operations;

/// <summary>
/// Completes a group of calls. Continuations run inline, one after another. Each thread that joins queues one more pool thread, so a
/// blocking continuation does not delay the others.
/// </summary>
/// <remarks>Each call costs one atomic operation and no allocation, instead of a queued work item.</remarks>
internal sealed class CompletionRun : IContinuations, IThreadPoolWorkItem
{
    /// <summary>
    /// The number of resumed operations after which the requests that their callers have started are sent. If those waited for the end
    /// of the run, client and silo would take turns instead of working at the same time. Fewer would make the batches too small.
    /// </summary>
    internal const int OperationsPerSend = 768;

    /// <summary>The same for commands on collections and procedures. They keep the silo busy for longer, so smaller batches pay off.</summary>
    internal const int CommandsPerSend = 64;

    /// <summary>The silos count as busy if at least one other operation is outstanding for this many resumed callers.</summary>
    private const int MaxCallersPerOutstanding = 4;

    private const int MaxPooled = 64;
    private static readonly ConcurrentQueue<CompletionRun> Pool = new();

    [ThreadStatic]
    private static bool _isResumingSeveral;

    /// <summary>The run that this thread finished last. It saves a visit to the shared pool.</summary>
    [ThreadStatic]
    private static CompletionRun? _spare;

    private PendingOperation?[] _operations = new PendingOperation?[64];
    private IWorkQueue _queue = null!;
    private int _count;
    private int _next;
    private int _threads;

    /// <summary>The number of the client's operations that were outstanding after the run's last batch.</summary>
    private int _othersOutstanding;

    /// <summary>The sends that wait until the last caller is resumed, or null.</summary>
    private ShortWork? _held;

    /// <summary>The run for another work queue that starts together with this one, or null.</summary>
    private CompletionRun? _other;

    /// <summary>Gets whether this thread is resuming one of several callers, which are likely to start further operations.</summary>
    public static bool IsResumingSeveral => _isResumingSeveral;

    /// <summary>Rents an empty run.</summary>
    public static CompletionRun Rent(IWorkQueue queue)
    {
        (CompletionRun? run, _spare) = (_spare, null);
        if (run is null && !Pool.TryDequeue(out run))
            run = new();
        run._queue = queue;
        return run;
    }

    /// <summary>Returns the run for a work queue among the continuations of a read, and adds one if there is none.</summary>
    /// <remarks>The application and the Redis port share connections, but the port's queue must not run the application's code.</remarks>
    public static CompletionRun In(ref IContinuations? continuations, IWorkQueue queue)
    {
        CompletionRun? first = (CompletionRun?)continuations;
        for (CompletionRun? known = first; known is not null; known = known._other)
        {
            if (known._queue == queue)
                return known;
        }

        CompletionRun run = Rent(queue);
        run._other = first;
        continuations = run;
        return run;
    }

    /// <summary>Completes one finished call on a pool thread.</summary>
    public static void Queue(IWorkQueue queue, PendingOperation operation)
    {
        CompletionRun run = Rent(queue);
        run.Add(operation);
        run.StartElsewhere();
    }

    /// <summary>Completes a finished call on the thread that is starting it, unless that thread should yield.</summary>
    public static void CompleteStarting(IWorkQueue queue, PendingOperation operation)
    {
        if (queue.ShouldYield())
            Queue(queue, operation);
        else
            operation.Signal();
    }

    /// <summary>Adds a finished call.</summary>
    public void Add(PendingOperation operation)
    {
        if (_count == _operations.Length)
            Array.Resize(ref _operations, _count * 2);
        _operations[_count++] = operation;
    }

    /// <summary>Records how many other operations the client has outstanding after the results of a batch were added.</summary>
    public void NoteOutstanding(int operations) => _othersOutstanding = operations;

    /// <summary>Completes the calls on pool threads. Do not use the run afterwards.</summary>
    public void StartElsewhere()
    {
        Prepare();
        _queue.Queue(this);
    }

    /// <summary>Completes the calls on pool threads, and on this thread unless it serves sockets. Do not use the run afterwards.</summary>
    public void Start()
    {
        Prepare();

        // The runs of the Redis port are usually empty. Ending them here keeps its loops away from the shared pool.
        if (_count > 0 && SocketLoop.IsCurrentThread)
            _queue.Queue(this);
        else
            ((IThreadPoolWorkItem)this).Execute();
    }

    /// <summary>
    /// Completes the calls on pool threads, because other callers must not run on the stack of a call that is starting. If that call is the
    /// only one, it completes synchronously. Do not use the run afterwards.
    /// </summary>
    public void StartFrom(PendingOperation starting)
    {
        if (_count != 1 || _operations[0] != starting)
        {
            StartElsewhere();
            return;
        }

        IWorkQueue queue = _queue;
        _operations[0] = null;
        Return();
        CompleteStarting(queue, starting);
    }

    void IThreadPoolWorkItem.Execute()
    {
        if (_count - Volatile.Read(ref _next) > 1)
        {
            Interlocked.Increment(ref _threads);
            _queue.QueueNext(this);
        }

        bool wasResumingSeveral = _isResumingSeveral;
        _isResumingSeveral = _count > 1;
        int resumed = 0;
        int i;
        while ((i = Interlocked.Increment(ref _next) - 1) < _count)
        {
            PendingOperation operation = _operations[i]!;
            _operations[i] = null;
            resumed += WeightOf(operation);

            // Before the caller runs, because it may block until its next request is answered.
            if (i == _count - 1)
                _held?.Release();
            else
                _held?.ScheduleIfOverdue();
            operation.Signal();
            if (resumed < OperationsPerSend || Volatile.Read(ref _next) >= _count)
                continue;
            resumed = 0;
            _queue.RunShort();
        }

        _isResumingSeveral = wasResumingSeveral;
        if (Interlocked.Decrement(ref _threads) == 0)
            Return();
    }

    /// <summary>
    /// Holds back the client's batches until the callers have added their next operations, which makes the batches larger. That pays off
    /// only while the silos have other operations to work on.
    /// </summary>
    private void Prepare()
    {
        _other?.StartElsewhere();
        _other = null;
        _threads = 1;
        _next = 0;
        bool areSilosBusy = _othersOutstanding * MaxCallersPerOutstanding >= _count;
        _held = _count > 1 && areSilosBusy ? _queue.ShortWork : null;
        _held?.Hold();
    }

    private void Return()
    {
        _count = 0;
        _othersOutstanding = 0;
        _held = null;
        if (_spare is null)
            _spare = this;
        else if (Pool.Count < MaxPooled)
            Pool.Enqueue(this);
    }

    private static int WeightOf(PendingOperation operation) =>
        operation.Kind is OperationKind.ReadCommand or OperationKind.WriteCommand ? OperationsPerSend / CommandsPerSend : operation.OperationCount;
}
