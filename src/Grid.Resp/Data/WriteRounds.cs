using Grid.Client.Pipelines;
using Grid.Transport;

namespace Grid.Resp.Data;

/// <summary>A work queue for the port's client that sends the batches of all shards in rounds.</summary>
/// <remarks>
/// A replicated batch costs several times as much as a set in it, and a busy port would otherwise send nearly every write in a batch of
/// its own. While most shards of a large round have not responded, later batches therefore wait and form the next round. The first few
/// rounds after a large one also delay the next. They are often small only because the clients are still reading replies. Thread-safe.
/// </remarks>
internal sealed class WriteRounds : IWorkQueue, IThreadPoolWorkItem, IDisposable
{
    /// <summary>A port with less load adds no latency.</summary>
    public const int DefaultMinShards = 12;

    /// <summary>The number of writes from which a round doesn't wait, because its batches are large enough.</summary>
    public const int MaxWrites = 256;

    /// <summary>The number of small rounds after a large one that also delay their next round.</summary>
    public const int MaxTrailingRounds = 4;

    /// <summary>The time after which a round no longer delays the next one, such as during a failover.</summary>
    /// <remarks>It must outlast a round on a busy machine. Otherwise, the timer splits it and contends with the socket loop.</remarks>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>One shard in this many may be slower than the others without delaying the next round.</summary>
    private const int ShardsPerStraggler = 16;

    private readonly Lock _lock = new();
    private readonly IWorkQueue _work;
    private readonly ITimer _timer;

    /// <summary>The shards with writes that no round has sent yet.</summary>
    private readonly HashSet<int> _written = [];

    /// <summary>The shards to which the awaited round has sent writes, and which have not responded.</summary>
    private readonly HashSet<int> _awaited = [];
    private List<ShardPipeline> _pipelines = [];
    private List<ShardPipeline>? _spare;
    private int _writes;
    private int _stragglers;
    private int _trailingRoundsLeft;
    private long _round;

    /// <summary>The round that was awaited when the timer started, or null if the timer isn't running.</summary>
    private long? _timedRound;
    private bool _isScheduled;

    /// <param name="work">Runs all work.</param>
    /// <param name="time">The clock.</param>
    public WriteRounds(IWorkQueue work, TimeProvider time)
    {
        _work = work;
        _timer = time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The number of written shards from which a round is large.</summary>
    public int MinShards { get; init; } = DefaultMinShards;

    /// <summary>Reports a short write that is about to join its pipeline.</summary>
    public void BeginWrite(int shard)
    {
        lock (_lock)
        {
            _written.Add(shard);
            if (++_writes != MaxWrites || !TrySchedule())
                return;
        }

        _work.QueueShort(this);
    }

    /// <summary>Reports that such a write has a result or has failed.</summary>
    public void EndWrite(int shard)
    {
        lock (_lock)
        {
            if (!_awaited.Remove(shard) || !TrySchedule())
                return;
        }

        // The replies of the ending round leave first, so that their clients work while the next round executes.
        _work.QueueSending(this);
    }

    public void Queue(IThreadPoolWorkItem work) => _work.Queue(work);

    public void QueueNext(IThreadPoolWorkItem work) => _work.QueueNext(work);

    public void QueueSending(IThreadPoolWorkItem work) => _work.QueueSending(work);

    public void QueueShort(IThreadPoolWorkItem work)
    {
        if (work is not ShardPipeline pipeline)
        {
            _work.QueueShort(work);
            return;
        }

        lock (_lock)
        {
            _pipelines.Add(pipeline);
            if (!TrySchedule())
                return;
        }

        _work.QueueShort(this);
    }

    public void Dispose() => _timer.Dispose();

    void IThreadPoolWorkItem.Execute()
    {
        List<ShardPipeline> pipelines = TakeRound();
        foreach (IThreadPoolWorkItem pipeline in pipelines)
            pipeline.Execute();
        pipelines.Clear();
        Volatile.Write(ref _spare, pipelines);
    }

    private List<ShardPipeline> TakeRound()
    {
        lock (_lock)
        {
            List<ShardPipeline> pipelines = _pipelines;
            _pipelines = Interlocked.Exchange(ref _spare, null) ?? [];
            _isScheduled = false;
            _writes = 0;
            _round++;

            // A write that waits for an earlier batch of its shard needs a later round, so this one must not wait for it.
            _awaited.Clear();
            foreach (ShardPipeline pipeline in pipelines)
            {
                if (_written.Remove(pipeline.Shard))
                    _awaited.Add(pipeline.Shard);
            }

            if (_awaited.Count >= MinShards)
                _trailingRoundsLeft = MaxTrailingRounds;
            else if (_trailingRoundsLeft > 0)
                _trailingRoundsLeft--;
            else
                _awaited.Clear();
            _stragglers = _awaited.Count / ShardsPerStraggler;
            return pipelines;
        }
    }

    /// <summary>Returns whether the caller must queue this item after it has released the lock.</summary>
    private bool TrySchedule()
    {
        if (_isScheduled || _pipelines.Count == 0)
            return false;
        if (_awaited.Count > _stragglers && _writes < MaxWrites)
        {
            if (_timedRound is null)
                _timer.Change(MaxDelay, Timeout.InfiniteTimeSpan);
            _timedRound ??= _round;
            return false;
        }

        _isScheduled = true;
        return true;
    }

    private void OnTimer()
    {
        lock (_lock)
        {
            if (_timedRound == _round)
                _awaited.Clear();
            _timedRound = null;
            if (!TrySchedule())
                return;
        }

        _work.QueueShort(this);
    }
}
