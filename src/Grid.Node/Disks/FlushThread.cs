using Grid.Replication.Disk;

namespace Grid.Node.Disks;

/// <summary>Runs the journal's flushes one at a time, so that a slow disk does not delay the appends.</summary>
internal sealed class FlushThread : IDisposable
{
    private readonly ManualResetEventSlim _wake = new(initialState: false, spinCount: 0);
    private readonly Thread _thread;
    private JournalFlush? _next;
    private volatile bool _ends;

    /// <param name="ended">Called on the thread after each flush.</param>
    public FlushThread(Action ended)
    {
        _thread = new Thread(() => Run(ended)) { IsBackground = true, Name = "grid flush" };
        _thread.Start();
    }

    /// <summary>Starts a flush. The previous one must have ended.</summary>
    public void Start(JournalFlush flush)
    {
        Volatile.Write(ref _next, flush);
        _wake.Set();
    }

    /// <summary>Waits for the flush in flight, and ends the thread.</summary>
    public void Dispose()
    {
        _ends = true;
        _wake.Set();
        _thread.Join();
        _wake.Dispose();
    }

    private void Run(Action ended)
    {
        while (!_ends)
        {
            _wake.Wait();
            _wake.Reset();
            if (Interlocked.Exchange(ref _next, null) is not { } flush)
                continue;
            flush.Run();
            ended();
        }
    }
}
