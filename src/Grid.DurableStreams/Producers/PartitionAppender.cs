using System.Diagnostics;
using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Producers;

/// <summary>Appends to one partition in the order of the calls, and refuses events while its backlog is at the limit. Thread-safe.</summary>
/// <remarks>
/// One batch is in flight, and later entries are coalesced into the next. Each reply has the backlog, so a process exceeds the limit by at
/// most one batch.
/// </remarks>
internal sealed class PartitionAppender(ProviderContext context, PartitionStore partition) : IThreadPoolWorkItem
{
    private const int MaxBatchEntries = 1000;
    private const int MaxQueuedBytes = 32 << 20;

    /// <summary>A commit does not return the backlog, so transactions read it at this interval.</summary>
    private static readonly TimeSpan BacklogMaxAge = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Queue<Batch> _queued = new();
    private Batch? _open;
    private long _queuedBytes;
    private bool _isSending;
    private long _backlogBytes = long.MaxValue;
    private long _backlogReadAt;

    public Task AppendAsync(EncodedEntry entry)
    {
        lock (_lock)
        {
            if (_queuedBytes >= MaxQueuedBytes)
            {
                throw new GridOverloadedException(
                    $"The event was not published, because {_queuedBytes} bytes of earlier events are still waiting to be appended to " +
                    $"partition {partition.Index} of durable streams '{context.Name}'. Await earlier calls before you publish more.");
            }

            if (_open is null || _open.Entries.Count == MaxBatchEntries || _open.Bytes >= LogEntry.MaxBytes)
                _queued.Enqueue(_open = new Batch());
            _open.Entries.Add(entry);
            _open.Bytes += entry.Bytes.Length;
            _open.Events += entry.Events;
            _queuedBytes += entry.Bytes.Length;
            if (!_isSending)
            {
                _isSending = true;
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            }

            return _open.Done.Task;
        }
    }

    public async Task AppendAsync(IGridTransaction transaction, EncodedEntry entry)
    {
        await CheckBacklogAsync(BacklogMaxAge).ConfigureAwait(false);
        partition.Append(transaction, entry);
        lock (_lock)
            _backlogBytes += entry.Bytes.Length;
    }

    void IThreadPoolWorkItem.Execute() => _ = SendAsync();

    private async Task SendAsync()
    {
        while (TakeBatch() is { } batch)
        {
            try
            {
                await CheckBacklogAsync(TimeSpan.MaxValue).ConfigureAwait(false);
                SetBacklog(await partition.AppendAsync([.. batch.Entries]).ConfigureAwait(false));
                context.Telemetry.OnPublished(batch.Events);
                batch.Done.SetResult();
            }
            catch (Exception error)
            {
                batch.Done.SetException(error);
            }
        }
    }

    private Batch? TakeBatch()
    {
        lock (_lock)
        {
            _isSending = _queued.TryDequeue(out Batch? batch);
            _queuedBytes -= batch?.Bytes ?? 0;
            if (batch == _open)
                _open = null;
            return batch;
        }
    }

    /// <summary>Reads the backlog if it is unknown, too old or at the limit.</summary>
    private async ValueTask CheckBacklogAsync(TimeSpan maxAge)
    {
        long limit = context.Options.MaxBacklogBytes;
        lock (_lock)
        {
            if (_backlogBytes < limit && Stopwatch.GetElapsedTime(_backlogReadAt) < maxAge)
                return;
        }

        await context.CheckPartitionsAsync().ConfigureAwait(false);
        long backlog = await partition.ReadBacklogBytesAsync().ConfigureAwait(false);
        SetBacklog(backlog);
        if (backlog >= limit)
        {
            throw new GridOverloadedException(
                $"The event was not published, because partition {partition.Index} of durable streams '{context.Name}' has a backlog of " +
                $"{backlog} bytes, and {nameof(DurableStreamOptions.MaxBacklogBytes)} is {limit}. Retry when its slowest subscriber " +
                "has caught up, or raise the limit.");
        }
    }

    private void SetBacklog(long bytes)
    {
        lock (_lock)
        {
            _backlogBytes = bytes;
            _backlogReadAt = Stopwatch.GetTimestamp();
        }
    }

    private sealed class Batch
    {
        public List<EncodedEntry> Entries { get; } = [];

        public TaskCompletionSource Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int Bytes { get; set; }

        public int Events { get; set; }
    }
}
