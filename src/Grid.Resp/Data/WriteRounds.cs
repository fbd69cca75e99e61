using Grid.Client.Pipelines;
using Grid.Transport;

namespace Grid.Resp.Data;

/// <summary>A work queue for the port's client that sends the batches of all shards in rounds.</summary>
/// <remarks>
/// A replicated batch costs several times as much as a set in it, and a busy port would otherwise send nearly every write in a batch of
/// its own. While most writes of a large round are in flight, later batches therefore wait and form the next round. Thread-safe.
/// </remarks>
internal sealed class WriteRounds : IWorkQueue, IThreadPoolWorkItem, IDisposable
{
    /// <summary>The number of writes from which a round delays the next one. A port with less load adds no latency.</summary>
    public const int MinWrites = 12;

    /// <summary>The number of writes from which a round doesn't wait, because its batches are large enough.</summary>
    public const int MaxWrites = 256;

    /// <summary>The time after which a round no longer delays the next one, such as during a failover.</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(4);

    /// <summary>One write in this many may be slower than the others without delaying the next round.</summary>
    private const int WritesPerStraggler = 16;

    private readonly Lock _lock = new();
    private readonly IWorkQueue _work;
    private readonly ITimer _timer;
    private List<IThreadPoolWorkItem> _pipelines = [];
    private List<IThreadPoolWorkItem>? _spare;
    private volatile Round _open = new();

    /// <summary>The round for which the open one waits, or null.</summary>
    private Round? _awaited;

    /// <summary>The round that was awaited when the timer started, or null if the timer isn't running.</summary>
    private Round? _timed;
    private bool _isScheduled;

    /// <param name="work">Runs all work.</param>
    /// <param name="time">The clock.</param>
    public WriteRounds(IWorkQueue work, TimeProvider time)
    {
        _work = work;
        _timer = time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Adds a write to the next round. Call this before it joins its pipeline, and <see cref="EndWrite"/> once afterward.</summary>
    public Round BeginWrite()
    {
        Round round = _open;
        if (Interlocked.Increment(ref round.Writes) == MaxWrites)
            StopAwaiting(Volatile.Read(ref _awaited));
        return round;
    }

    /// <summary>Reports that a write has a result or has failed.</summary>
    public void EndWrite(Round round)
    {
        Interlocked.Increment(ref round.Ended);
        if (round == Volatile.Read(ref _awaited) && round.IsNearlyOver)
            StopAwaiting(round);
    }

    public void Queue(IThreadPoolWorkItem work) => _work.Queue(work);

    public void QueueNext(IThreadPoolWorkItem work) => _work.QueueNext(work);

    public void QueueSending(IThreadPoolWorkItem work) => _work.QueueSending(work);

    public void QueueShort(IThreadPoolWorkItem work)
    {
        if (work is not ShardPipeline)
        {
            _work.QueueShort(work);
            return;
        }

        lock (_lock)
        {
            _pipelines.Add(work);
            if (!TrySchedule())
                return;
        }

        _work.QueueShort(this);
    }

    public void Dispose() => _timer.Dispose();

    void IThreadPoolWorkItem.Execute()
    {
        List<IThreadPoolWorkItem> pipelines = TakeRound();
        foreach (IThreadPoolWorkItem pipeline in pipelines)
            pipeline.Execute();
        pipelines.Clear();
        Volatile.Write(ref _spare, pipelines);
    }

    private List<IThreadPoolWorkItem> TakeRound()
    {
        lock (_lock)
        {
            List<IThreadPoolWorkItem> pipelines = _pipelines;
            _pipelines = Interlocked.Exchange(ref _spare, null) ?? [];
            _isScheduled = false;
            Round sent = _open;
            _open = new Round();
            if (sent.Writes >= MinWrites)
                _awaited = sent;
            return pipelines;
        }
    }

    /// <summary>Returns whether the caller must queue this item after it has released the lock.</summary>
    private bool TrySchedule()
    {
        if (_isScheduled || _pipelines.Count == 0)
            return false;
        if (_awaited is { IsNearlyOver: false } awaited && _open.Writes < MaxWrites)
        {
            if (_timed is null)
                _timer.Change(MaxDelay, Timeout.InfiniteTimeSpan);
            _timed ??= awaited;
            return false;
        }

        _awaited = null;
        _isScheduled = true;
        return true;
    }

    private void StopAwaiting(Round? round)
    {
        lock (_lock)
        {
            if (_awaited == round)
                _awaited = null;
            if (!TrySchedule())
                return;
        }

        _work.QueueShort(this);
    }

    private void OnTimer()
    {
        Round? timed;
        lock (_lock)
        {
            timed = _timed;
            _timed = null;
        }

        StopAwaiting(timed);
    }

    /// <summary>The counters of the writes that are sent together.</summary>
    internal sealed class Round
    {
        public int Writes;
        public int Ended;

        public bool IsNearlyOver => Volatile.Read(ref Writes) - Volatile.Read(ref Ended) <= Writes / WritesPerStraggler;
    }
}
