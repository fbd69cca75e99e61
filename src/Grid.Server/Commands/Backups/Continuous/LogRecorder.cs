using System.Text.Json;
using System.Threading.Channels;
using Grid.Client.Contracts.Operator;

namespace Grid.Server.Commands.Backups.Continuous;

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

    /// <summary>Limited by <see cref="ContinuousSettings.MaxBufferedBytes"/>. The action runs when the segment is stored.</summary>
    private readonly Channel<(LogSegment Segment, Action? OnStored)> _uploads = Channel.CreateUnbounded<(LogSegment, Action?)>();
    private TaskCompletionSource<LogPoint>? _flush;
    private volatile BackupMetadata? _metadata;
    private volatile SegmentHeader? _stored;
    private long _sealedAt;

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
            while (true)
            {
                if (_metadata is not { } metadata || monitor.BufferedBytes >= settings.MaxBufferedBytes)
                {
                    await Task.Delay(settings.ReadPeriod / BusyReadsPerPeriod, time, cancellation);
                    continue;
                }

                TaskCompletionSource<LogPoint>? flush = Volatile.Read(ref _flush);
                DateTimeOffset began = NowInMilliseconds(roundsUp: false);
                IReadOnlyList<BackupLogReply> replies = await source.ReadLogsAsync(builder.CopyCursors(), cancellation);
                builder = Record(builder, new TimeRange(began, NowInMilliseconds(roundsUp: true)), replies, metadata, flush);
                foreach (BackupLogReply reply in replies)
                    reply.Files?.ReleaseReceived();
                if (replies.Any(static reply => reply.LogBytes >= BusyBytes))
                    busyAt = time.GetTimestamp();
                bool isBusy = time.GetElapsedTime(busyAt) < settings.UploadPeriod;
                if (!replies.Any(IsCutShort))
                    await Task.Delay(isBusy ? settings.ReadPeriod / BusyReadsPerPeriod : settings.ReadPeriod, time, cancellation);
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

    /// <summary>Adds a round, and returns the builder for the next one.</summary>
    private SegmentBuilder Record(
        SegmentBuilder builder,
        TimeRange round,
        IReadOnlyList<BackupLogReply> replies,
        BackupMetadata metadata,
        TaskCompletionSource<LogPoint>? flush)
    {
        IEnumerable<long> clocks = replies.Select(static reply => reply.UnixMs).Where(static unixMs => unixMs != 0);
        monitor.NoteClocks(round, clocks.Select(DateTimeOffset.FromUnixTimeMilliseconds));
        if (builder.FindBreak(round, replies, source.Shards) is { } reason)
        {
            monitor.NoteGap(reason);
            Seal(builder);
            _sealedAt = 0;
            return new SegmentBuilder(settings.Backup.Cluster, Guid.NewGuid(), builder.Number, source.Shards);
        }

        if (builder.Add(round, replies, metadata) && flush is not null)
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
}
