using System.Text.Json;
using System.Threading.Channels;
using Grid.Client.Contracts.Operator;

namespace Grid.Server.Backups.Continuous;

/// <summary>A stored segment that ends with a complete round, and the cluster's metadata in that round.</summary>
internal sealed record LogPoint(SegmentHeader Header, BackupMetadata Metadata);

/// <summary>
/// Copies the cluster's logs to the store. Its three loops run concurrently, so the mutations get their times even while the store is
/// unavailable.
/// </summary>
internal sealed class LogRecorder(
    BackupDirectory directory, ILogSource source, ContinuousSettings settings, BackupMonitor monitor, TimeProvider time) : IDisposable
{
    /// <summary>After this many bytes of one silo in a period, reads are more frequent, so that no backlog overflows between two.</summary>
    private const int BusyBytes = 2 << 20;
    private const int BusyReadsPerPeriod = 4;
    private const double MinPauseShare = 0.25;

    /// <summary>Limited by <see cref="ContinuousSettings.MaxBufferedBytes"/>. The action runs when the segment is stored.</summary>
    private readonly Channel<(LogSegment Segment, Action? OnStored)> _uploads = Channel.CreateUnbounded<(LogSegment, Action?)>();
    private TaskCompletionSource<LogPoint>? _flush;
    private volatile BackupMetadata? _metadata;
    private volatile SegmentHeader? _stored;
    private long _sealedAt;
    private long _completedAt = time.GetTimestamp();

    /// <summary>The last segment that this recorder has stored, or null.</summary>
    public SegmentHeader? Stored => _stored;

    /// <summary>Waits until the store has a complete round that began after this call. A later call replaces this one.</summary>
    public Task<LogPoint> FlushAsync()
    {
        TaskCompletionSource<LogPoint> flush = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _flush, flush);
        return flush.Task;
    }

    /// <summary>Polls the metadata until it is canceled.</summary>
    public async Task ReadMetadataAsync(CancellationToken cancellation)
    {
        while (true)
        {
            BackupMetadata read = await monitor.RetryAsync("read the metadata", () => source.ReadMetadataAsync(cancellation), cancellation);
            if (JsonSerializer.Serialize(read) != JsonSerializer.Serialize(_metadata))
                _metadata = read;
            await Task.Delay(settings.UploadPeriod, time, cancellation);
        }
    }

    /// <summary>Reads the logs until it is canceled, and then queues the last segment.</summary>
    public async Task ReadLogsAsync(SegmentBuilder builder, CancellationToken cancellation)
    {
        try
        {
            long busyAt = 0;
            RoundStart? start = null;
            while (true)
            {
                if (_metadata is not { } metadata || monitor.BufferedBytes >= settings.MaxBufferedBytes)
                {
                    await Task.Delay(settings.ReadPeriod / BusyReadsPerPeriod, time, cancellation);
                    continue;
                }

                start ??= await BeginRoundAsync(cancellation);
                IReadOnlyList<BackupLogReply> replies = await source.ReadLogsAsync(builder.CopyCursors(), start.Cut, cancellation);
                builder = Record(builder, start, replies, metadata);
                foreach (BackupLogReply reply in replies)
                    reply.Files?.ReleaseReceived();
                if (replies.Any(static reply => reply.LogBytes >= BusyBytes))
                    busyAt = time.GetTimestamp();
                bool hasMore = replies.Any(IsCutShort);
                if (!hasMore)
                    await Task.Delay(PauseAfter(start, isBusy: time.GetElapsedTime(busyAt) < settings.UploadPeriod), time, cancellation);

                // A cut stays the target until it is reached, because a newer one could always be more than one reply ahead.
                if (!hasMore || start.Cut is null)
                    start = null;
            }
        }
        finally
        {
            Seal(builder);
            _uploads.Writer.Complete();
        }
    }

    /// <summary>Stores the segments in order. Returns after the last one, or when another writer has taken a segment's number.</summary>
    public async Task UploadAsync(CancellationToken cancellation)
    {
        while (await _uploads.Reader.WaitToReadAsync(cancellation) && _uploads.Reader.TryPeek(out var upload))
        {
            (SegmentHeader header, byte[] bytes) = upload.Segment;
            string name = BackupNames.Segment(header.Number);
            if (!await monitor.RetryAsync("store the log", () => directory.TryCreateAsync(name, bytes, cancellation), cancellation))
                return;
            _uploads.Reader.TryRead(out _);
            if (_stored is null)
                monitor.Note($"{ContinuousBackup.RecordingNote} of cluster '{header.Cluster}' from segment {header.Number}.");
            _stored = header;
            monitor.AddBuffered(-bytes.Length);
            monitor.AddWritten(bytes.Length);
            upload.OnStored?.Invoke();
        }
    }

    /// <summary>Discards the segments that were not stored. All loops must have ended.</summary>
    public void Dispose()
    {
        while (_uploads.Reader.TryRead(out var upload))
            monitor.AddBuffered(-upload.Segment.Bytes.Length);
    }

    private static bool IsCutShort(BackupLogReply reply) => reply.LogBytes > 0 && Array.Exists(reply.Runs, static run => !run.IsCurrent);

    /// <summary>Times have the precision with which they are printed, so that a printed time selects exactly its round.</summary>
    private DateTimeOffset NowInMilliseconds(bool roundsUp) =>
        DateTimeOffset.FromUnixTimeMilliseconds(time.GetUtcNow().ToUnixTimeMilliseconds() + (roundsUp ? 1 : 0));

    private async Task<RoundStart> BeginRoundAsync(CancellationToken cancellation)
    {
        TaskCompletionSource<LogPoint>? flush = Volatile.Read(ref _flush);
        DateTimeOffset began = NowInMilliseconds(roundsUp: false);
        long timestamp = time.GetTimestamp();
        return new RoundStart(began, timestamp, flush, await source.FindCutAsync(cancellation));
    }

    /// <summary>Returns the rest of a round's period. The writes since its cut are already waiting in the backlogs.</summary>
    private TimeSpan PauseAfter(RoundStart start, bool isBusy)
    {
        TimeSpan period = isBusy ? settings.ReadPeriod / BusyReadsPerPeriod : settings.ReadPeriod;
        return period * Math.Max(MinPauseShare, 1 - (time.GetElapsedTime(start.Timestamp) / period));
    }

    /// <summary>Adds a round, and returns the builder for the next one.</summary>
    private SegmentBuilder Record(SegmentBuilder builder, RoundStart start, IReadOnlyList<BackupLogReply> replies, BackupMetadata metadata)
    {
        TimeRange round = new(start.Began, NowInMilliseconds(roundsUp: true));
        IEnumerable<long> clocks = replies.Select(static reply => reply.UnixMs).Where(static unixMs => unixMs != 0);
        monitor.NoteClocks(round, clocks.Select(DateTimeOffset.FromUnixTimeMilliseconds));
        if (builder.FindBreak(round, replies, source.Shards) is { } reason)
        {
            monitor.NoteGap(reason);
            Seal(builder);
            _sealedAt = 0;
            return new SegmentBuilder(settings.Backup.Cluster, Guid.NewGuid(), builder.Number, source.Shards);
        }

        bool isComplete = builder.Add(round, replies, metadata, start.Cut);
        if (isComplete)
            _completedAt = time.GetTimestamp();
        else if (start.Cut is null && time.GetElapsedTime(_completedAt) > SegmentBuilder.MaxLag)
            monitor.NoteNoCut();
        if (isComplete && start.Flush is { } flush)
        {
            Interlocked.CompareExchange(ref _flush, null, flush);
            Seal(builder, () => flush.SetResult(new LogPoint(_stored!, metadata)));
        }
        else if (builder.Bytes >= settings.SegmentBytes || time.GetElapsedTime(_sealedAt) >= settings.UploadPeriod)
        {
            Seal(builder);
        }

        return builder;
    }

    private void Seal(SegmentBuilder builder, Action? onStored = null)
    {
        if (builder.IsEmpty)
            return;
        LogSegment segment = builder.Seal();
        _sealedAt = time.GetTimestamp();
        monitor.AddBuffered(segment.Bytes.Length);
        _uploads.Writer.TryWrite((segment, onStored));
    }

    /// <summary>The time before a cut was requested, the flush that was waiting then, and the cut if one was found.</summary>
    private sealed record RoundStart(DateTimeOffset Began, long Timestamp, TaskCompletionSource<LogPoint>? Flush, BackupCursor[]? Cut);
}
