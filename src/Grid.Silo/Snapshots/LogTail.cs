using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;

namespace Grid.Silo.Snapshots;

/// <summary>
/// Builds one reply for a continuous backup. It only reads the backlogs and pins nothing, so a backup that stalls cannot delay writes or
/// hold memory. A copy's lock is held only to copy a slice.
/// </summary>
internal sealed class LogTail(SnapshotCodec codec) : IDisposable
{
    private readonly PooledBuffer _files = PooledBuffer.Rent(256 << 10);
    private long _logBytes;

    /// <summary>The limit on the mutations in a reply, which the last one can exceed.</summary>
    public int MaxBytes { get; init; } = 8 << 20;

    /// <summary>Returns whether the next mutations of a log are in a file, and starts to load them. A read stops at such mutations.</summary>
    public static bool IsLoading(LogHead head, BackupCursor? after) =>
        after is not null && after != head.Committed
        && head.Hosted.Use(copy => IsUnchanged(head, copy) && CanResume(head, after) && !copy.Log.TryLoad(after.Offset + 1));

    /// <summary>Reads each log from its cursor to its head. The caller owns the reply's buffer.</summary>
    public BackupLogReply Read(IReadOnlyList<LogHead> heads, BackupCursor?[] cursors)
    {
        List<BackupLogRun> runs = [];

        // Each shard gets an equal part of what is left. The busiest come last, so they also get what the others do not need.
        foreach (LogHead head in heads.OrderBy(head => head.Committed.Offset - cursors[head.Copy.Shard]?.Offset))
        {
            long share = (MaxBytes - _logBytes) / (heads.Count - runs.Count);
            runs.Add(ReadRun(head, cursors[head.Copy.Shard] ?? head.Committed, _logBytes + share));
        }

        return new BackupLogReply { Runs = [.. runs], Files = _files.Length > 0 ? _files.Retain() : null, LogBytes = _logBytes };
    }

    public void Dispose() => _files.Release();

    private static bool IsUnchanged(LogHead head, ShardCopy copy) => copy == head.Copy && !head.Hosted.IsFreed;

    private static bool CanResume(LogHead head, BackupCursor after) =>
        after.Mark == head.Committed.Mark && head.Copy.CanResume(new LogPosition(after.Epoch, after.Offset), head.Committed.Offset);

    private static BackupCursor? FindBacklogStart(LogHead head, BackupCursor after) => head.Hosted.Use(copy =>
    {
        long start = Math.Min(copy.Log.FirstOffset - 1, head.Committed.Offset);
        bool isInHistory = IsUnchanged(head, copy) && after.Mark == head.Committed.Mark && after.Offset < start
            && copy.PositionAt(after.Offset).Epoch == after.Epoch;
        return isInHistory ? after with { Epoch = copy.PositionAt(start).Epoch, Offset = start } : null;
    });

    private BackupLogRun ReadRun(LogHead head, BackupCursor after, long maxLogBytes)
    {
        int shard = head.Copy.Shard;
        head.Hosted.Use(copy => copy.Log.Readers.NextBackedUp = after.Offset + 1);
        if (after == head.Committed)
            return new BackupLogRun(shard, after) { IsCurrent = true };
        if (head.Hosted.Use(copy => IsUnchanged(head, copy) && !CanResume(head, after)))
            return new BackupLogRun(shard, End: null) { BacklogStart = FindBacklogStart(head, after) };

        int start = _files.Length;
        BackupCursor end = after;
        ClearFinder clears = new(head.Hosted);
        MutationFileHead file = new(shard, head.Copy.Lineage, new LogPosition(after.Epoch, after.Offset));
        using MutationCopier copier = new(file, head.Committed.Offset, codec);
        while (!copier.IsAtEnd && head.Hosted.Use(TryTake))
        {
            copier.Write(_files);
            clears.Scan(copier.Slice);
            _logBytes += copier.Slice.Length;
            end = after with { Epoch = copier.Position.Epoch, Offset = copier.Position.Offset };
        }

        copier.End(_files);
        return clears.AddTo(new BackupLogRun(shard, end) { IsCurrent = end == head.Committed, Bytes = _files.Length - start });

        bool TryTake(ShardCopy copy) =>
            IsUnchanged(head, copy) && CanResume(head, end) && copier.TryTake(copy.Log, maxLogBytes - _logBytes);
    }
}
