using System.Diagnostics.CodeAnalysis;
using Grid.Transport;

namespace Grid.Node.FullSync;

/// <summary>
/// A scheduler for long, low-priority work. Its tasks and their continuations run on a few dedicated threads rather than on the thread
/// pool, which serves clients. On Linux, the threads get a smaller CPU share under contention.
/// </summary>
internal sealed class BackgroundThreads : TaskScheduler, IDisposable
{
    // A third of a normal thread's share, which is enough to make progress when clients saturate the CPU.
    private const int BackgroundNiceness = 5;
    private const int ThreadsMax = 16;

    /// <summary>Longer than that of any other thread, so that those preempt these when they wake.</summary>
    private static readonly TimeSpan TimeSlice = TimeSpan.FromMilliseconds(5);

    /// <summary>The scheduler that the current thread belongs to, if any.</summary>
    [ThreadStatic]
    private static BackgroundThreads? _owner;

    [ThreadStatic]
    private static CpuYielder? _yielder;

    /// <summary>Idle threads wait on the queue's monitor. A semaphore would spin first, and take CPU time from a sync.</summary>
    private readonly Queue<Task> _queue = new();
    private readonly bool _hasLowPriority;
    private bool _isDisposed;

    /// <summary>Starts one thread per CPU, up to a limit.</summary>
    /// <param name="hasLowPriority">False to leave the scheduling of the threads as it is.</param>
    public BackgroundThreads(bool hasLowPriority = true)
    {
        _hasLowPriority = hasLowPriority;
        ThreadPriority priority = hasLowPriority ? ThreadPriority.BelowNormal : ThreadPriority.Normal;
        for (int i = 0; i < Count; i++)
            new Thread(Run) { IsBackground = true, Name = "grid background", Priority = priority }.Start();
    }

    /// <summary>The number of threads.</summary>
    public static int Count => Math.Min(Environment.ProcessorCount, ThreadsMax);

    /// <summary>Lets waiting requests run, if this is a background thread. Call this between steps of long work, outside locks.</summary>
    public static void YieldIfDue() => _yielder?.YieldIfDue();

    /// <summary>Runs an action on these threads.</summary>
    public Task RunAsync(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, this);

    /// <summary>Runs an asynchronous function and its continuations on these threads.</summary>
    public Task<T> RunAsync<T>(Func<Task<T>> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, this).Unwrap();

    /// <summary>Stops the threads after the queued work. Later continuations of canceled work run on the thread pool.</summary>
    public void Dispose()
    {
        lock (_queue)
        {
            _isDisposed = true;
            Monitor.PulseAll(_queue);
        }
    }

    protected override IEnumerable<Task> GetScheduledTasks()
    {
        lock (_queue)
            return [.. _queue];
    }

    protected override void QueueTask(Task task)
    {
        lock (_queue)
        {
            if (!_isDisposed)
            {
                _queue.Enqueue(task);
                Monitor.Pulse(_queue);
                return;
            }
        }

        ThreadPool.UnsafeQueueUserWorkItem(static late => late.Threads.TryExecuteTask(late.Task), (Threads: this, Task: task), preferLocal: false);
    }

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) =>
        !taskWasPreviouslyQueued && _owner == this && TryExecuteTask(task);

    private void Run()
    {
        _owner = this;
        if (_hasLowPriority)
        {
            _yielder = new CpuYielder(TimeProvider.System, static () => Thread.Yield());
            Niceness.OfThisThread(BackgroundNiceness);
            ThreadTimeSlice.Request(TimeSlice);
        }

        while (TryTake(out Task? task))
            TryExecuteTask(task);
    }

    private bool TryTake([NotNullWhen(true)] out Task? task)
    {
        lock (_queue)
        {
            while (!_queue.TryDequeue(out task) && !_isDisposed)
                Monitor.Wait(_queue);
            return task is not null;
        }
    }
}
