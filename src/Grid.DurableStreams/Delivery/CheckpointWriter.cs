using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Stores the checkpoints of one claim, and trims the log with them. Thread-safe.</summary>
internal sealed class CheckpointWriter(ProviderContext context, PartitionStore partition, ulong claim, CursorTable table, Checkpoint recovered)
{
    /// <summary>Limits the write rate of a partition with many stuck subscriptions.</summary>
    private const int MaxBytesPerMillisecond = 2000;
    private const int MaxSweptBytes = 16 << 20;
    private const int SweepPageEntries = 2000;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private readonly CheckpointPlanner _planner = new(context.Options, recovered);
    private readonly LogTrimmer _trimmer = new(recovered.Trimmed.Entry);
    private volatile TaskCompletionSource _requested = NewSignal();
    private volatile TaskCompletionSource _next = NewSignal();
    private volatile Task _current = Task.CompletedTask;
    private long _readBytes;

    /// <summary>Completes when a checkpoint has all changes so far. Pass it to <see cref="FlushAsync"/>.</summary>
    public Task Next => _next.Task;

    /// <summary>Completes when no trim is in flight that was planned before now.</summary>
    public Task Current => _current;

    /// <summary>Has the next checkpoint stored without the usual delay.</summary>
    public void Request() => _requested.TrySetResult();

    public Task FlushAsync(Task checkpoint, CancellationToken token)
    {
        if (!checkpoint.IsCompleted)
            Request();
        return checkpoint.WaitAsync(token);
    }

    /// <summary>Producers learn of progress and of full streams only from checkpoints, so a burst needs one early.</summary>
    public void OnRead(int bytes)
    {
        if (Interlocked.Add(ref _readBytes, bytes) >= context.Options.MaxBacklogBytes / 8)
            Request();
    }

    /// <summary>Stores a checkpoint after each change, at a limited rate. It returns when the claim is lost.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        while (true)
        {
            await Task.WhenAny(table.WhenChanged(), _requested.Task).WaitAsync(token).ConfigureAwait(false);
            await _requested.Task.WaitAsync(Interval, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
            _requested = NewSignal();
            await context.RetryAsync("read expired events", () => SweepAsync(token), token).ConfigureAwait(false);
            if (!await TrySaveAsync(token).ConfigureAwait(false))
                return;
        }
    }

    /// <summary>Stores the last checkpoint and releases the claim. Call this after <see cref="RunAsync"/> has ended.</summary>
    public Task ReleaseAsync(int siloCrashes, CancellationToken token)
    {
        TableSnapshot snapshot = table.TakeSnapshot(siloCrashes);
        CheckpointWrite write = new(_planner.CreateCheckpoint(snapshot), _planner.FindFullStreams(snapshot), Trim: null, _planner.Quota);
        return partition.TrySaveAsync(claim, write, release: true, token);
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task<bool> TrySaveAsync(CancellationToken token)
    {
        TaskCompletionSource saved = _next;
        _current = saved.Task;
        _next = NewSignal();
        Interlocked.Exchange(ref _readBytes, 0);
        TableSnapshot snapshot = table.TakeSnapshot();
        Checkpoint checkpoint = _planner.CreateCheckpoint(snapshot);
        TrimPlan trim = _trimmer.Plan(checkpoint);
        CheckpointWrite write = new(checkpoint, _planner.FindFullStreams(snapshot), trim, _planner.Quota);
        if (!await context.RetryAsync("store a checkpoint", () => partition.TrySaveAsync(claim, write, release: false, token), token)
            .ConfigureAwait(false))
        {
            return false;
        }

        saved.SetResult();
        table.Segments.OnTrimmed(_trimmer.SweptThrough, checkpoint.Watermark, trim.Before);
        if (_trimmer.HasMore)
            Request();
        if (!table.WhenChanged().IsCompleted)
        {
            await context.RetryAsync("check the counters", () => partition.RepairCountersAsync(claim, checkpoint.Read, token), token)
                .ConfigureAwait(false);
        }

        await Task.Delay(write.Encoded.Length / MaxBytesPerMillisecond, token).ConfigureAwait(false);
        return true;
    }

    /// <summary>Passes the entries that are beyond the retention to the trimmer, a limited amount for each checkpoint.</summary>
    private async Task SweepAsync(CancellationToken token)
    {
        int entries = 0;
        long bytes = 0;
        foreach ((StreamEntryId last, long size) in table.Segments.GetExpired(context.Time.GetUtcNow()))
        {
            int count = size <= MaxSweptBytes ? SweepPageEntries : PartitionStore.PageEntries;
            while (_trimmer.SweptThrough < last)
            {
                if (entries >= LogTrimmer.MaxEntriesPerPlan - SweepPageEntries || bytes >= MaxSweptBytes)
                {
                    Request();
                    return;
                }

                GridStreamEntry<byte[]>[] page =
                    await partition.ReadPageAsync(EventPosition.After(_trimmer.SweptThrough), last, count, token).ConfigureAwait(false);
                foreach (GridStreamEntry<byte[]> stored in page)
                {
                    _trimmer.Add(stored.Id, partition.Decode(stored));
                    bytes += stored.Value.Length;
                }

                entries += page.Length;
                if (page.Length == 0)
                    _trimmer.SweptThrough = last;
            }
        }
    }
}
