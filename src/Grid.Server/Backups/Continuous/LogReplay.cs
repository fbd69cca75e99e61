using System.Runtime.CompilerServices;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Server.Formatting;

namespace Grid.Server.Backups.Continuous;

/// <summary>Reads the segments after a backup into the shards' logs, and cuts them at the last complete round up to a time.</summary>
/// <param name="directory">Has the segments.</param>
/// <param name="backup">A backup that a log continues.</param>
/// <param name="logs">The empty log of each shard.</param>
/// <param name="cut">A cut at the end of the backup.</param>
internal sealed class LogReplay(BackupDirectory directory, BackupManifest backup, IReadOnlyList<ShardLog> logs, LogCut cut)
{
    private const int SegmentsAtATime = 8;

    /// <summary>Fewer idle segments than this are not worth a search.</summary>
    private const int MinSkipped = 16;

    private BackupMetadata _latest = new(backup.Keyspaces, backup.Users, []);

    /// <summary>The <see cref="LogRound.IsCausal"/> of the last included round.</summary>
    public bool IsCausal { get; private set; }

    /// <summary>Replays the log up to a time that the <see cref="LogCatalog"/> has for the backup.</summary>
    /// <returns>The end of the last included round, and the metadata at that time.</returns>
    /// <exception cref="BackupException">A segment is missing or corrupt.</exception>
    public async Task<(DateTimeOffset Reached, BackupMetadata Metadata)> RunAsync(DateTimeOffset time, CancellationToken cancellation)
    {
        (DateTimeOffset Reached, BackupMetadata Metadata) result = default;
        try
        {
            await foreach ((string name, LogRound round, ReadOnlyMemory<byte> files) in ReadRoundsAsync(time, cancellation))
            {
                if (round.IsComplete && round.Ended > time)
                    break;
                Apply(name, round, files.Span);
                if (round.IsComplete)
                {
                    result = (round.Ended, _latest);
                    IsCausal = round.IsCausal;
                }

                if (result.Reached == time)
                    break;
            }
        }
        catch (BackupException unusable) when (result.Reached >= backup.Log!.From)
        {
            throw new BackupException($"{unusable.Message}. The log is intact up to {MomentText.Of(result.Reached)}", unusable);
        }

        return result.Reached >= backup.Log!.From ? result : throw new BackupException($"the log does not continue backup {backup.Number}");
    }

    private void Apply(string name, LogRound round, ReadOnlySpan<byte> files)
    {
        long[] earlier = [.. logs.Select(static log => log.End.Offset)];
        try
        {
            foreach (LogFile file in round.Files)
            {
                logs[file.Shard].Append(files[..file.Bytes], (in mutation, at) => cut.Add(file.Shard, mutation, at.Offset));
                logs[file.Shard].WallAheadMs = file.WallAheadMs;
                files = files[file.Bytes..];
            }
        }
        catch (Exception corrupt) when (corrupt is PayloadException or MalformedException)
        {
            throw new BackupException($"{name} is corrupt: {corrupt.Message.TrimEnd('.')}", corrupt);
        }

        _latest = round.Metadata ?? _latest;
        ShardCut[] reached = cut.Advance();
        for (int shard = 0; round.IsComplete && shard < logs.Count; shard++)
        {
            // Earlier rounds have only what was committed before this one began, so only the loss of a shard's data can hold them back.
            if (reached[shard].Offset < earlier[shard])
                throw new BackupException($"the cluster lost a part of a transaction of shard {shard} before {MomentText.Of(round.Ended)}");
            logs[shard].Cut = reached[shard];
        }
    }

    /// <summary>Returns a number of segments after one that have no changes and end by a time. It reads few of their headers.</summary>
    private async Task<long> CountIdleAsync(long after, DateTimeOffset time, CancellationToken cancellation)
    {
        long idle = 0;
        try
        {
            for (long count = MinSkipped; ; count *= 2)
            {
                SegmentHeader header = await LogSegment.ReadHeaderAsync(directory, after + count, cancellation);
                if (header.IdleSegments <= count || !(header.LastComplete?.To <= time))
                    return idle;
                idle = count;
            }
        }
        catch (BackupException)
        {
            // The log ends before that segment. If it is needed after all, its read reports the error.
            return idle;
        }
    }

    /// <summary>Reads ahead, and ignores the failures of segments that are not needed.</summary>
    private async IAsyncEnumerable<(string Name, LogRound Round, ReadOnlyMemory<byte> Files)> ReadRoundsAsync(
        DateTimeOffset time, [EnumeratorCancellation] CancellationToken cancellation)
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Queue<Task<LogSegment>> reads = [];
        try
        {
            for (long number = backup.Log!.FirstSegment; ; number++)
            {
                while (reads.Count < (directory.Store.IsLocal ? 1 : SegmentsAtATime))
                    reads.Enqueue(LogSegment.ReadAsync(directory, number + reads.Count, stop.Token));
                LogSegment segment = await reads.Dequeue();
                string name = BackupNames.Segment(number);
                if (segment.Header.Chain != backup.Log.Chain)
                    throw new BackupException($"{name} does not continue backup {backup.Number}");
                ReadOnlyMemory<byte> files = segment.Files;
                foreach (LogRound round in segment.Header.Rounds)
                {
                    yield return (name, round, files);
                    files = files[round.Files.Sum(static file => file.Bytes)..];
                }

                if (segment.Header.IdleSegments >= MinSkipped && await CountIdleAsync(number, time, stop.Token) is > 0 and long idle)
                {
                    await ((Task)Task.WhenAll(reads)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    reads.Clear();

                    // The last of them is read, because it can have the last round before the time.
                    number += idle - 1;
                }
            }
        }
        finally
        {
            await stop.CancelAsync();
            await ((Task)Task.WhenAll(reads)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
