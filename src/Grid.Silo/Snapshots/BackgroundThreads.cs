using System.Collections.Concurrent;

namespace Grid.Silo.Snapshots;

/// <summary>
/// A scheduler for long, low-priority work. Its tasks and their continuations run on a few dedicated threads rather than on the thread
/// pool, which serves clients. On Linux, the threads get a smaller CPU share under contention.
/// </summary>
internal sealed class BackgroundThreads : TaskScheduler, IDisposable
{
    // A third of a normal thread's share, which is enough to make progress when clients saturate the CPU.
    private const int BackgroundNiceness = 5;
    private const int ThreadsMax = 16;

    /// <summary>The scheduler that the current thread belongs to, if any.</summary>
    [ThreadStatic]
    private static BackgroundThreads? _owner;

    private readonly BlockingCollection<Task> _queue = [];

    /// <summary>Starts one thread per CPU, up to a limit.</summary>
    public BackgroundThreads()
    {
        for (int i = 0; i < Math.Min(Environment.ProcessorCount, ThreadsMax); i++)
            new Thread(Run) { IsBackground = true, Name = "grid background", Priority = ThreadPriority.BelowNormal }.Start();
    }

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
            _queue.CompleteAdding();
    }

    protected override IEnumerable<Task> GetScheduledTasks() => _queue;

    protected override void QueueTask(Task task)
    {
        lock (_queue)
        {
            if (!_queue.IsAddingCompleted)
            {
                _queue.Add(task);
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
        Niceness.OfThisThread(BackgroundNiceness);
        foreach (Task task in _queue.GetConsumingEnumerable())
            TryExecuteTask(task);
    }
}
