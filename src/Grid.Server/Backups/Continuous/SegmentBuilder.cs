using System.Buffers;
using Grid.Client.Contracts.Operator;

namespace Grid.Server.Backups.Continuous;

/// <summary>Turns the silos' replies into the segments of a chain, and decides which times they cover. It uses no I/O or clock.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class SegmentBuilder
{
    /// <summary>A time is restorable only if the restore has everything that was committed this long before it.</summary>
    public static readonly TimeSpan MaxLag = TimeSpan.FromSeconds(15);

    /// <summary>Each header repeats the timeline, so that a listing needs few headers. Beyond this size, the timeline starts over.</summary>
    private const int MaxTimelineItems = 32;

    /// <summary>After a smaller step backward, rounds are incomplete until the clock has caught up.</summary>
    private static readonly TimeSpan MaxClockStep = TimeSpan.FromMinutes(1);

    private readonly ArrayBufferWriter<byte> _files = new();
    private readonly List<LogRound> _rounds = [];
    private readonly BackupCursor?[] _cursors;
    private SegmentHeader _header;
    private BackupMetadata? _metadata;

    /// <summary>The number of conversions that are known to have ended before the next round begins.</summary>
    private long _endedConversions;

    /// <summary>Starts a new chain at the shards' current positions.</summary>
    public SegmentBuilder(string cluster, Guid chain, long number, int shards)
    {
        _header = new SegmentHeader { Cluster = cluster, Chain = chain, Number = number, TimelineFrom = number };
        _cursors = new BackupCursor?[shards];
    }

    /// <summary>Continues the chain after a segment.</summary>
    public SegmentBuilder(SegmentHeader last)
    {
        _header = Follow(last);
        _cursors = [.. last.Cursors];
    }

    /// <summary>The number of the segment that is being built.</summary>
    public long Number => _header.Number;

    public bool IsEmpty => _rounds.Count == 0;

    public int Bytes => _files.WrittenCount;

    /// <summary>Returns the cursors for the next round.</summary>
    public BackupCursor?[] CopyCursors() => [.. _cursors];

    /// <summary>Returns why a round cannot continue the chain, or null if it can.</summary>
    public string? FindBreak(TimeRange round, IReadOnlyList<BackupLogReply> replies, int shards)
    {
        if (shards != _cursors.Length)
            return $"the cluster now has {shards} shards";
        if (_header.LastComplete?.To - round.From > MaxClockStep)
            return "this machine's clock was set back";
        return replies.SelectMany(static reply => reply.Runs).FirstOrDefault(static run => run.End is null) is { } lost
            ? $"the backlog of shard {lost.Shard} no longer has the next mutation, or the shard restarted from disk"
            : null;
    }

    /// <summary>Adds a round that continues the chain, and returns whether it is <see cref="LogRound.IsComplete"/>.</summary>
    /// <param name="round">The time from before the search for the cut until after the last reply.</param>
    /// <param name="replies">The replies that arrived.</param>
    /// <param name="metadata">The cluster's metadata, which is the same instance until it changes.</param>
    /// <param name="cut">The cut up to which the logs were requested, or null if none was found.</param>
    public bool Add(TimeRange round, IReadOnlyList<BackupLogReply> replies, BackupMetadata metadata, BackupCursor[]? cut)
    {
        List<LogFile> files = [];
        HashSet<int> answered = [];
        foreach (BackupLogReply reply in replies)
        {
            int at = 0;
            foreach (BackupLogRun run in reply.Runs)
            {
                // During a handover, two silos can answer for one shard.
                if (answered.Add(run.Shard))
                    AddRun(run, reply, at, round.To, files);
                at += run.Bytes;
            }
        }

        bool isCausal = cut is not null && _cursors.SequenceEqual(cut);
        bool isSettled = NoteConversions(replies);
        bool isClockSteady = round.From <= round.To && !(round.From <= _header.LastComplete?.To);
        bool isComplete = isCausal && isSettled && isClockSteady && round.To - round.From <= MaxLag;
        if (isComplete)
            Cover(round);
        if (isComplete || files.Count > 0)
        {
            BackupMetadata? changed = ReferenceEquals(metadata, _metadata) ? null : metadata;
            _rounds.Add(new LogRound(round.To, isComplete, files, changed) { IsCausal = isCausal });
            _metadata = metadata;
        }

        return isComplete;
    }

    /// <summary>Ends the segment and begins the next.</summary>
    public LogSegment Seal()
    {
        bool isIdle = _rounds.TrueForAll(static round => round is { Files.Count: 0, Metadata: null });
        SegmentHeader header = _header with
        {
            ChainBytes = _header.ChainBytes + Bytes,
            Cursors = CopyCursors(),
            Rounds = [.. _rounds],
            IdleSegments = isIdle ? _header.IdleSegments + 1 : 0,
        };
        LogSegment segment = LogSegment.Create(header, _files.WrittenSpan);
        _header = Follow(header);
        _files.ResetWrittenCount();
        _rounds.Clear();
        return segment;
    }

    private static SegmentHeader Follow(SegmentHeader last)
    {
        SegmentHeader next = last with { Number = last.Number + 1 };
        bool isLong = last.Timeline.Ranges.Count + last.Timeline.Clears.Count > MaxTimelineItems;
        return isLong ? next with { TimelineFrom = next.Number, Timeline = Timeline.Empty } : next;
    }

    private void AddRun(BackupLogRun run, BackupLogReply reply, int at, DateTimeOffset ended, List<LogFile> files)
    {
        _cursors[run.Shard] = run.End;
        if (run.Bytes == 0)
            return;
        _files.Write(reply.Files!.Span.Slice(at, run.Bytes));
        files.Add(new LogFile(run.Shard, run.Bytes, reply.WallAheadMs));
        if (_header.LastComplete is not { To: var before })
            return;
        foreach (string keyspace in run.Cleared)
        {
            KeyspaceClear clear = new(keyspace, before, ended) { IsRestore = run.Replaced?.Contains(keyspace) is true };
            _header = _header with { Timeline = _header.Timeline.With(clear) };
        }
    }

    /// <summary>Returns whether every conversion that the replies know had ended before their round.</summary>
    private bool NoteConversions(IReadOnlyList<BackupLogReply> replies)
    {
        bool isSettled = replies.All(reply => !reply.IsConverting && reply.Conversions <= _endedConversions);
        foreach (BackupLogReply reply in replies.Where(static reply => !reply.IsConverting))
            _endedConversions = Math.Max(_endedConversions, reply.Conversions);
        return isSettled;
    }

    /// <summary>A time between two complete rounds is restored from the first, so it is covered only if they are close.</summary>
    private void Cover(TimeRange round)
    {
        DateTimeOffset from = _header.LastComplete is { } last && round.To - last.From <= MaxLag ? last.To : round.To;
        _header = _header with { LastComplete = round, Timeline = _header.Timeline.With(new TimeRange(from, round.To)) };
    }
}
