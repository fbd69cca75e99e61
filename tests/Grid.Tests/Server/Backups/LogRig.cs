using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;

namespace Grid.Tests.Server.Backups;

/// <summary>Records the log of a <see cref="MemoryCluster"/> step by step, in virtual time.</summary>
internal sealed class LogRig(int shards) : IDisposable
{
    private readonly HashSet<DateTimeOffset> _oldRounds = [];
    private SegmentBuilder _builder = new("test", Guid.NewGuid(), number: 1, shards);
    private SegmentHeader? _stored;

    public MemoryCluster Cluster { get; } = new(shards);

    public MemoryStore Store { get; } = new() { IsLocal = true };

    public DateTimeOffset Now { get; set; } = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Reads a round a second later, by default a complete one, and returns its end.</summary>
    public DateTimeOffset Read(Func<BackupCursor?[], IEnumerable<BackupLogReply>>? read = null)
    {
        Now = Now.AddSeconds(1);
        return Read(Now, cut: null, read ?? ReadAll, isOld: true);
    }

    /// <summary>Reads a round that began with the search for a cut.</summary>
    /// <remarks>An old round is stored as by version 0.5.0. It is complete without a cut, and is not causal.</remarks>
    public DateTimeOffset Read(
        DateTimeOffset began, BackupCursor[]? cut, Func<BackupCursor?[], IEnumerable<BackupLogReply>> read, bool isOld = false)
    {
        BackupLogReply[] replies = [.. read(_builder.CopyCursors())];
        _builder.Add(new TimeRange(began, Now), replies, Cluster.Metadata, isOld ? FindEnds(replies) : cut);
        if (isOld)
            _oldRounds.Add(Now);
        Array.ForEach(replies, static reply => reply.Files?.Release());
        return Now;
    }

    public IEnumerable<BackupLogReply> ReadAll(BackupCursor?[] cursors) => cursors.Select((_, shard) => Cluster.ReadLog(shard, cursors));

    public SegmentHeader Upload()
    {
        LogSegment segment = _builder.Seal();
        LogRound[] rounds =
            [.. segment.Header.Rounds.Select(round => _oldRounds.Contains(round.Ended) ? round with { IsCausal = false } : round)];
        segment = LogSegment.Create(segment.Header with { Rounds = rounds }, segment.Files.Span);
        Store.Files[BackupNames.Segment(segment.Header.Number)] = segment.Bytes;
        return _stored = segment.Header;
    }

    /// <summary>Loses what was not uploaded, as a new process does.</summary>
    public void Restart() => _builder = new SegmentBuilder(_stored!);

    /// <summary>Takes a backup that the log continues. The action runs after the log's position is taken, and before the backup.</summary>
    public Task BackUpAsync(Action? meanwhile = null)
    {
        Read();
        SegmentHeader before = Upload();
        meanwhile?.Invoke();
        return Cluster.BackUpAsync(Store, settings: new BackupSettings { Cluster = "test", AnchorAsync = AnchorAsync });

        Task<LogAnchor?> AnchorAsync()
        {
            Read();
            return Task.FromResult<LogAnchor?>(new LogAnchor(before.Chain, Upload().Number, before.ChainBytes, Now));
        }
    }

    public Task<string[]> RestoreAsync(DateTimeOffset? time) => BackupTesting.RestoreAsync(Store, number: null, time);

    public void Dispose()
    {
        Cluster.Dispose();
        Store.Dispose();
    }

    /// <summary>Returns the ends of the logs if the replies have reached all of them, and otherwise null.</summary>
    private BackupCursor[]? FindEnds(BackupLogReply[] replies)
    {
        BackupLogRun[] runs = [.. replies.SelectMany(static reply => reply.Runs).DistinctBy(static run => run.Shard)];
        return runs.Count(static run => run.IsCurrent) == Cluster.Shards
            ? [.. runs.OrderBy(static run => run.Shard).Select(static run => run.End!)]
            : null;
    }
}
