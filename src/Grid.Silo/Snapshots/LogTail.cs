using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>
/// Builds one reply for a continuous backup. It only reads the backlogs and pins nothing, so a backup that stalls cannot delay writes or
/// hold memory. A copy's lock is held only to copy a slice.
/// </summary>
internal sealed class LogTail(SnapshotCodec codec) : IDisposable
{
    private const int StepBytes = 256 << 10;

    private readonly PooledBuffer _step = PooledBuffer.Rent(StepBytes);
    private readonly PooledBuffer _files = PooledBuffer.Rent(StepBytes);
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

    public void Dispose()
    {
        _step.Release();
        _files.Release();
    }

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
        HashSet<string> cleared = [];
        using MutationFileWriter writer = new(codec);
        while (end != head.Committed && _logBytes < maxLogBytes && TakeSlice(head, end, maxLogBytes - _logBytes) is { } next)
        {
            if (writer.Count == 0)
                writer.Begin(new MutationFileHead(shard, head.Copy.Lineage, new LogPosition(after.Epoch, after.Offset)), _files);
            writer.Write(next.Epoch, (int)(next.Offset - end.Offset), _step.Span, _files);
            FindClears(head, cleared);
            _logBytes += _step.Length;
            end = next;
        }

        if (writer.Count > 0)
            writer.End(_files);
        return new BackupLogRun(shard, end) { IsCurrent = end == head.Committed, Bytes = _files.Length - start, Cleared = [.. cleared] };
    }

    /// <summary>Copies the next mutations, and returns their end. Returns null if they are in a file or gone.</summary>
    private BackupCursor? TakeSlice(LogHead head, BackupCursor after, long maxBytes) => head.Hosted.Use(copy =>
    {
        if (!IsUnchanged(head, copy) || !CanResume(head, after) || !copy.Log.TryLoad(after.Offset + 1))
            return null;
        LogSlice slice = copy.Log.Read(after.Offset + 1, (int)Math.Min(StepBytes, maxBytes), head.Committed.Offset);
        _step.Truncate(0);
        _step.Write(slice.Bytes);
        return after with { Epoch = slice.Epoch, Offset = after.Offset + slice.Count };
    });

    private void FindClears(LogHead head, HashSet<string> cleared)
    {
        for (ReadOnlySpan<byte> rest = _step.Span; !rest.IsEmpty;)
        {
            Mutation mutation = Mutation.Read(rest);
            rest = rest[mutation.Length..];

            // The result is the number of removed entries, and is logged only with an origin.
            if (mutation.Kind == MutationKind.Clear && (mutation.Result > 0 || mutation.Origin.IsNone))
                AddName(mutation.Keyspace);
        }

        void AddName(int id)
        {
            string? name = head.Hosted.Use(copy => copy.Store.Find(id)?.Name ?? copy.Store.FormerNameOf(id));
            if (name is not (null or StagingKeyspace.Name))
                cleared.Add(name);
        }
    }
}
