using Grid.Transport;

namespace Grid.Node.Primaries;

/// <summary>Runs work that can block on dedicated threads. No item waits for another one to end, and the thread pool is not involved.</summary>
/// <remarks>
/// Thread-safe. One thread at a time is being woken or started, and it wakes the next if it leaves items behind, so short items share few
/// threads. A shard has at most one item, which limits the number of threads. Idle threads exit.
/// </remarks>
internal sealed class WorkerThreads : IWorkQueue
{
    /// <summary>The threads that the silos of this process share.</summary>
    public static readonly WorkerThreads Instance = new();

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);

    private readonly Queue<IThreadPoolWorkItem> _items = new();
    private int _idleThreads;
    private bool _isWaking;

    public void Queue(IThreadPoolWorkItem work)
    {
        lock (_items)
        {
            _items.Enqueue(work);
            WakeThread();
        }
    }

    private void WakeThread()
    {
        if (_isWaking)
            return;
        _isWaking = true;
        if (_idleThreads > 0)
        {
            Monitor.Pulse(_items);
            return;
        }

        try
        {
            new Thread(Run) { IsBackground = true, Name = "grid worker" }.UnsafeStart();
        }
        catch (OutOfMemoryException)
        {
            // The process has reached its thread limit. A shard would stay blocked if its item never ran.
            ThreadPool.UnsafeQueueUserWorkItem(static threads => threads.Take(isWoken: true, TimeSpan.Zero)?.Execute(), this, preferLocal: false);
        }
    }

    private void Run()
    {
        for (bool isWoken = true; RunNext(isWoken);)
            isWoken = false;
    }

    /// <summary>A separate method, so that an idle thread does not keep its last item alive.</summary>
    private bool RunNext(bool isWoken)
    {
        IThreadPoolWorkItem? work = Take(isWoken, IdleTimeout);
        work?.Execute();
        return work is not null;
    }

    /// <returns>The next item, or null if none arrives within the timeout.</returns>
    private IThreadPoolWorkItem? Take(bool isWoken, TimeSpan timeout)
    {
        lock (_items)
        {
            _isWaking &= !isWoken;
            for (bool isPulsed = true; _items.Count == 0;)
            {
                if (!isPulsed)
                    return null;
                _idleThreads++;
                isPulsed = Monitor.Wait(_items, timeout);
                _idleThreads--;
                _isWaking = false;
            }

            IThreadPoolWorkItem work = _items.Dequeue();
            if (_items.Count > 0)
                WakeThread();
            return work;
        }
    }
}
