namespace Grid.Transport;

/// <summary>Schedules the work of the request path: on the thread pool, or one step at a time in tests and simulations.</summary>
public interface IWorkQueue
{
    /// <summary>Runs <paramref name="work"/> soon, outside the caller's stack and execution context.</summary>
    void Queue(IThreadPoolWorkItem work);

    /// <summary>Queues work that the current thread runs next, while its data is still in the cache, unless another thread is idle.</summary>
    void QueueNext(IThreadPoolWorkItem work) => Queue(work);

    /// <summary>Queues work that neither blocks nor runs application code. Such items may run one after another on one thread.</summary>
    void QueueShort(IThreadPoolWorkItem work) => Queue(work);

    /// <summary>Queues a write to the network. It runs after the pending short work, so that it includes the output of that work.</summary>
    void QueueSending(IThreadPoolWorkItem work) => Queue(work);

    /// <summary>Gets the short work, if it can be postponed.</summary>
    ShortWork? ShortWork => null;

    /// <summary>Lets the current thread run the pending short work and writes now. Call this only from queued work, without a lock.</summary>
    void RunShort()
    {
    }

    /// <summary>Counts a call that could complete synchronously. Returns true if it must complete as queued work instead.</summary>
    /// <remarks>A loop of synchronous calls would never return its thread, and a few such loops would starve all other work.</remarks>
    bool ShouldYield() => false;
}

/// <summary>Schedules work on the thread pool.</summary>
public sealed class ThreadPoolWorkQueue : IWorkQueue
{
    /// <summary>A shared queue for components that have little short work.</summary>
    public static readonly ThreadPoolWorkQueue Instance = new();

    /// <summary>The number of synchronous calls after which a thread lets waiting work run.</summary>
    private const int CallsPerYield = 128;

    /// <summary>The same if no work waits. The code that started a loop of calls, and may be the one to stop it, is still on its stack.</summary>
    private const int MaxCallsPerYield = 1024;

    [ThreadStatic]
    private static uint _calls;

    private readonly ShortWork _short;

    public ThreadPoolWorkQueue() => _short = new ShortWork(this);

    public ShortWork ShortWork => _short;

    public void Queue(IThreadPoolWorkItem work) => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);

    public void QueueNext(IThreadPoolWorkItem work) => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: true);

    public void QueueShort(IThreadPoolWorkItem work) => _short.Add(work);

    public void QueueSending(IThreadPoolWorkItem work) => _short.Add(work, isSending: true);

    public void RunShort() => _short.RunNow();

    public bool ShouldYield() => ++_calls % CallsPerYield == 0 && (_calls % MaxCallsPerYield == 0 || ThreadPool.PendingWorkItemCount > 0);
}
