using Grid.Formats.Stores;
using Grid.Node.Primaries;
using Grid.Transport;

namespace Grid.Node.Stores;

/// <summary>Queues the batches of a node's primaries for one store. For a tracking store, the waiting batches share a commit.</summary>
/// <remarks>
/// Thread-safe. Each primary has at most one batch. A timeout during which no other call has been answered also fails what is queued, which
/// would otherwise wait for many timeouts in a row.
/// </remarks>
internal sealed class SaveQueue(IRowStore store, StoreLimits limits, TimeProvider time, IWorkQueue work, Action<StoreCallReport> report)
{
    /// <summary>The number of running calls from which a group waits to grow. The second keeps one slow row from stalling all.</summary>
    private const int MaxSmallCalls = 2;

    private const int MaxBatchesPerCall = 128;

    private readonly Lock _lock = new();
    private readonly StoreCaller _caller = new(limits, time);

    /// <summary>The groups that accept no more batches.</summary>
    private readonly Queue<QueuedBatch[]> _closed = new();
    private readonly List<QueuedBatch> _open = [];
    private int _openChanges;
    private int _running;
    private long _runningChanges;
    private long _answeredAt = long.MinValue;

    /// <inheritdoc cref="StoreCaller.Stop"/>
    public void Stop() => _caller.Stop();

    public void Add(ShardHost host, StoreBatch batch)
    {
        lock (_lock)
        {
            if (store.Rules is null || batch.IsSeal)
                _closed.Enqueue([new QueuedBatch(host, batch)]);
            else
                AddToGroup(new QueuedBatch(host, batch));
        }

        StartCalls();
    }

    private static void Deliver(QueuedBatch queued) =>
        queued.Host.Post(static (primary, ended, now) => primary.OnSaved(ended, now), queued.Batch);

    private static int ChangesOf(QueuedBatch[] group) => group.Sum(static queued => queued.Batch.Changes.Count);

    private void AddToGroup(QueuedBatch queued)
    {
        // A replaced primary and its successor can be on one node.
        bool hasShard = _open.Exists(other => other.Batch.Shard == queued.Batch.Shard);
        if (hasShard || _open.Count == MaxBatchesPerCall || _openChanges + queued.Batch.Changes.Count > limits.MaxBatchSize)
            CloseGroup();
        _open.Add(queued);
        _openChanges += queued.Batch.Changes.Count;
    }

    private void CloseGroup()
    {
        if (_open.Count > 0)
            _closed.Enqueue([.. _open]);
        _open.Clear();
        _openChanges = 0;
    }

    private void StartCalls()
    {
        while (TakeNext() is { } group)
            work.Queue(new ActionWork(() => Start(group)));
    }

    private QueuedBatch[]? TakeNext()
    {
        lock (_lock)
        {
            if (_running == limits.MaxConcurrency || _runningChanges >= limits.MaxChanges)
                return null;
            if (_running < MaxSmallCalls)
                CloseGroup();
            if (!_closed.TryDequeue(out QueuedBatch[]? group))
                return null;
            _running++;
            _runningChanges += ChangesOf(group);
            return group;
        }
    }

    private void Start(QueuedBatch[] group)
    {
        long startedAt = time.GetTimestamp();
        _caller.Run<SaveResult[]>(
            cancellation => store.SaveAsync(Array.ConvertAll(group, static queued => queued.Batch), cancellation),
            (results, failure) =>
            {
                for (int i = 0; i < group.Length; i++)
                    group[i].Batch.Result = failure is null ? results![i] : new SaveResult(failure.Outcome, failure.Error);
                End(group, failure?.Exception, startedAt);
            });
    }

    private void End(QueuedBatch[] group, Exception? exception, long startedAt)
    {
        SaveResult result = group[0].Batch.Result;
        int keys = ChangesOf(group);
        report(new StoreCallReport(group[0].Batch.Keyspace, IsLoad: false, keys, result.Outcome, time.GetElapsedTime(startedAt))
        {
            Error = result.Error,
            Exception = exception,
            FenceProblem = group.Select(static queued => queued.Batch.FindFenceProblem()).FirstOrDefault(static problem => problem is not null),
        });

        // One row has rolled all batches back, and only its own shard should see a failure.
        bool isSplit = group.Length > 1
            && Array.Exists(
                group, static queued => queued.Batch.Result.Outcome is SaveOutcome.Rejected or SaveOutcome.Blocked or SaveOutcome.Locked);
        QueuedBatch[] unsent;
        lock (_lock)
        {
            _running--;
            _runningChanges -= keys;
            _answeredAt = result.Outcome == SaveOutcome.TimedOut ? _answeredAt : time.GetTimestamp();
            unsent = _answeredAt < startedAt ? TakeAll() : [];
            foreach (QueuedBatch[] half in isSplit ? group.Chunk((group.Length + 1) / 2) : [])
                _closed.Enqueue(half);
        }

        StartCalls();
        foreach (QueuedBatch queued in unsent)
            queued.Batch.Result = new SaveResult(SaveOutcome.Unsent, result.Error);
        Array.ForEach(isSplit ? unsent : [.. group, .. unsent], Deliver);
    }

    private QueuedBatch[] TakeAll()
    {
        CloseGroup();
        QueuedBatch[] all = [.. _closed.SelectMany(static group => group)];
        _closed.Clear();
        return all;
    }

    private readonly record struct QueuedBatch(ShardHost Host, StoreBatch Batch);
}
