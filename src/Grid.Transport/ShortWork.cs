namespace Grid.Transport;

/// <summary>
/// Runs any number of short work items as one thread pool item. Sixty-four shards with a batch to send cost one thread switch, and the
/// write that carries their batches runs after all of them.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ShortWork(IWorkQueue queue) : IThreadPoolWorkItem
{
    /// <summary>The number of rounds of other work that may run before a pending write.</summary>
    private const int MaxDelays = 64;

    private readonly Lock _lock = new();
    private readonly List<IThreadPoolWorkItem> _sending = [];
    private List<IThreadPoolWorkItem> _waiting = [];
    private List<IThreadPoolWorkItem> _running = [];
    private int _delays;
    private bool _isScheduled;
    private bool _isRunning;

    /// <summary>Queues <paramref name="work"/> after the items added before it.</summary>
    /// <param name="work">The work.</param>
    /// <param name="isSending">Whether other work runs first, even if it is added later.</param>
    public void Add(IThreadPoolWorkItem work, bool isSending = false)
    {
        lock (_lock)
        {
            (isSending ? _sending : _waiting).Add(work);
            if (_isScheduled)
                return;
            _isScheduled = true;
        }

        queue.QueueNext(this);
    }

    /// <summary>Runs the pending work on this thread, unless another thread is already running it.</summary>
    public void Execute()
    {
        lock (_lock)
        {
            if (_isRunning || !_isScheduled)
                return;
            _isRunning = true;
        }

        while (TakeRound())
        {
            foreach (IThreadPoolWorkItem work in _running)
                work.Execute();
            _running.Clear();
        }
    }

    /// <returns>False if no work is left; the next <see cref="Add"/> schedules this item again.</returns>
    private bool TakeRound()
    {
        lock (_lock)
        {
            (_waiting, _running) = (_running, _waiting);
            if (_sending.Count > 0 && (_running.Count == 0 || ++_delays == MaxDelays))
            {
                _running.AddRange(_sending);
                _sending.Clear();
                _delays = 0;
            }

            return _isScheduled = _isRunning = _running.Count > 0;
        }
    }
}
