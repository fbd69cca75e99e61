using Grid.Formats.Operations;
using Grid.Formats.Stores;
using Grid.Node.Primaries;
using Grid.Replication.Fetching;
using Grid.Replication.Stores;
using Grid.Transport;

namespace Grid.Node.Stores;

/// <summary>Connects a node's primaries to one store, and merges the loads of all shards into few calls.</summary>
/// <remarks>
/// Thread-safe. The primaries bound the queue. A timeout during which no other call has been answered also fails what is queued, which
/// would otherwise wait for many timeouts in a row.
/// </remarks>
/// <param name="keyspace">The keyspace.</param>
/// <param name="store">Its database.</param>
/// <param name="limits">The limits on the calls.</param>
/// <param name="time">Times the calls.</param>
/// <param name="work">Starts the calls, outside any lock.</param>
/// <param name="report">Receives each finished call, on any thread.</param>
internal sealed class StoreConnection(
    string keyspace, IRowStore store, StoreLimits limits, TimeProvider time, IWorkQueue work, Action<StoreCallReport> report) : IFlushable
{
    private readonly Lock _lock = new();
    private readonly StoreCaller _caller = new(limits, time);
    private readonly Queue<(ShardHost Host, Fetch Fetch)> _fetches = new();
    private int _loads;
    private long _loadAnsweredAt = long.MinValue;

    /// <summary>Whether a load is counted in <see cref="_loads"/> but has yet to take its keys.</summary>
    private bool _isLoadScheduled;
    private long _preloadedKeys;
    private volatile bool _isPreloading;

    public IRowStore Store => store;

    public SaveQueue Saves { get; } = new(store, limits, time, work, report);

    /// <summary>The progress of the host's preload.</summary>
    public (bool IsRunning, long Keys) Preload
    {
        get => (_isPreloading, Volatile.Read(ref _preloadedKeys));
        set
        {
            Volatile.Write(ref _preloadedKeys, value.Keys);
            _isPreloading = value.IsRunning;
        }
    }

    /// <inheritdoc cref="StoreCaller.Stop"/>
    public void Stop()
    {
        _caller.Stop();
        Saves.Stop();
    }

    public void Load(ShardHost host, Fetch fetch)
    {
        lock (_lock)
        {
            _fetches.Enqueue((host, fetch));
            if (!TryScheduleLoad())
                return;
        }

        // The rest of the thread's read can have further misses.
        if (!FlushScope.TryDefer(this))
            Flush();
    }

    /// <summary>Waits for a barrier. Each primary has at most two, and one trial for each key that is set aside.</summary>
    public void Await(ShardHost host, StoreBarrier barrier)
    {
        work.Queue(new ActionWork(barrier.Trial is { } change ? () => Try(change) : Wait));

        void Wait() => _caller.Run<long>(cancellation => store.AwaitAsync(barrier.Kind, cancellation), (progress, failure) =>
        {
            barrier.Progress = progress;
            barrier.Error = failure?.Error;
            End();
        });

        void Try(RowChange trial) => _caller.Run<SaveResult>(cancellation => store.TryAsync(trial, cancellation), (verdict, failure) =>
        {
            barrier.Verdict = failure is null ? verdict : new SaveResult(failure.Outcome, failure.Error);
            End();
        });

        void End() => host.Post(static (primary, ended, now) => primary.OnBarrierEnded(ended, now), barrier);
    }

    /// <summary>Starts the load that is scheduled.</summary>
    public void Flush() => work.Queue(new ActionWork(StartLoad));

    private static void Deliver(IEnumerable<(ShardHost Host, Fetch Fetch)> fetches)
    {
        foreach (IGrouping<ShardHost, Fetch> shard in fetches.GroupBy(static one => one.Host, static one => one.Fetch))
            shard.Key.Post(static (primary, ended, now) => primary.OnFetched(ended, now), shard);
    }

    private static T[] Take<T>(Queue<T> queue, int maxCount)
    {
        T[] taken = new T[Math.Min(queue.Count, maxCount)];
        for (int i = 0; i < taken.Length; i++)
            taken[i] = queue.Dequeue();
        return taken;
    }

    /// <summary>Records the end of a call, and returns whether it has timed out without any other call being answered meanwhile.</summary>
    private bool IsUnresponsive(SaveOutcome? outcome, long startedAt)
    {
        if (outcome != SaveOutcome.TimedOut)
            _loadAnsweredAt = time.GetTimestamp();
        return _loadAnsweredAt < startedAt;
    }

    private bool TryScheduleLoad()
    {
        if (_isLoadScheduled || _loads == limits.MaxConcurrency || _fetches.Count == 0)
            return false;
        _loads++;
        return _isLoadScheduled = true;
    }

    private void StartLoad()
    {
        (ShardHost Host, Fetch Fetch)[] taken;
        bool hasMore;
        lock (_lock)
        {
            taken = Take(_fetches, limits.MaxBatchSize);
            _isLoadScheduled = false;
            _loads -= taken.Length == 0 ? 1 : 0;
            hasMore = TryScheduleLoad();
        }

        if (hasMore)
            Flush();
        if (taken.Length == 0)
            return;
        long startedAt = time.GetTimestamp();
        _caller.Run<LoadedRow[]>(
            cancellation => store.LoadAsync([.. taken.Select(static one => one.Fetch.Key)], cancellation),
            (rows, failure) => EndLoad(taken, rows, failure, startedAt));
    }

    private void EndLoad((ShardHost Host, Fetch Fetch)[] taken, LoadedRow[]? rows, CallFailure? failure, long startedAt)
    {
        (ShardHost Host, Fetch Fetch)[] ended;
        bool hasMore;
        lock (_lock)
        {
            ended = IsUnresponsive(failure?.Outcome, startedAt) ? [.. taken, .. Take(_fetches, int.MaxValue)] : taken;
            _loads--;
            hasMore = TryScheduleLoad();
        }

        if (hasMore)
            Flush();
        for (int i = 0; i < ended.Length; i++)
        {
            ended[i].Fetch.Value = rows?[i].Value;
            ended[i].Fetch.Error = rows?[i].Error is { } error ? $"{StoreErrorCodes.UnreadableRow}: {error}" : failure?.Error;
        }

        Deliver(ended);
        SaveOutcome outcome = failure?.Outcome ?? SaveOutcome.Stored;
        report(new StoreCallReport(keyspace, IsLoad: true, taken.Length, outcome, time.GetElapsedTime(startedAt))
        {
            Error = failure?.Error ?? "",
            Exception = failure?.Exception,
        });
    }
}
