namespace Grid.Replication.Sessions;

/// <summary>The limits and the memory usage of the client sessions in all copies of a silo. Thread-safe.</summary>
/// <remarks>A copy can use any part of a limit. When the silo exceeds it, the copies with more than an equal share must shrink.</remarks>
/// <param name="heapBytes">The heap limit from which the budget is derived.</param>
internal sealed class SessionBudget(long heapBytes)
{
    /// <summary>The approximate size of a session without records, including its slots in the table.</summary>
    public const int BytesPerMarker = 128;

    /// <summary>The number of sessions that a copy keeps however small its share is.</summary>
    public const int MinMarkers = 64;

    /// <summary>The size of the replies that a copy may record however small its share is.</summary>
    private const int MinReplyBytes = 16 << 10;

    private long _recordBytes;
    private long _replyBytes;
    private long _resultBytes;
    private long _sessions;
    private int _copies;

    /// <summary>The time after its last write at which a session ends.</summary>
    public int LifetimeMs { get; set; } = 300_000;

    /// <summary>The lifetime above <see cref="TargetRecordBytes"/>. A recorded reply is kept for at least this long.</summary>
    public int ShortLifetimeMs => LifetimeMs / 5;

    /// <summary>The size of the recorded operations and replies above which sessions end even if they are in use.</summary>
    public long MaxRecordBytes { get; } = heapBytes / 8;

    public long TargetRecordBytes => MaxRecordBytes / 4;

    /// <summary>The limit of <see cref="MarkerBytes"/>, which the primaries enforce by evicting ended sessions.</summary>
    public long MaxMarkerBytes { get; set; } = heapBytes / 32;

    public long MaxResultBytes { get; } = heapBytes / 16;

    /// <summary>The size of the recorded operations and replies.</summary>
    public long RecordBytes => Volatile.Read(ref _recordBytes);

    /// <summary>The size of the sessions without their records.</summary>
    public long MarkerBytes => Volatile.Read(ref _sessions) * BytesPerMarker;

    /// <summary>The size of the results that primaries keep for operations without effect.</summary>
    public long ResultBytes => Volatile.Read(ref _resultBytes);

    public ClosedClients Closed { get; } = new();

    /// <summary>The number of copies that the silo is restoring from disk, or 0. The first ones must leave room for the others.</summary>
    public int RestoringCopies { get; set; }

    /// <summary>The number of sessions that fit into one copy's share of <see cref="MaxMarkerBytes"/>.</summary>
    public long MarkersPerCopy => Math.Max(MaxMarkerBytes / BytesPerMarker / Copies, MinMarkers);

    private int Copies => Math.Max(Math.Max(Volatile.Read(ref _copies), RestoringCopies), 1);

    /// <summary>Returns whether a copy with records of this size must end sessions.</summary>
    public bool IsExceededBy(long recordBytes)
    {
        long limit = RestoringCopies > 0 ? MaxRecordBytes / 2 : MaxRecordBytes;
        return RecordBytes > limit && recordBytes > limit / Copies;
    }

    /// <summary>Returns whether a copy with replies of this size must record no more.</summary>
    public bool IsExceededByReplies(long replyBytes) =>
        Volatile.Read(ref _replyBytes) > MaxRecordBytes && replyBytes > Math.Max(MaxRecordBytes / Copies, MinReplyBytes);

    /// <summary>Replaces the usage that a copy has reported.</summary>
    public void Update(in SessionUsage before, in SessionUsage after)
    {
        Interlocked.Add(ref _recordBytes, after.RecordBytes - before.RecordBytes);
        Interlocked.Add(ref _replyBytes, after.ReplyBytes - before.ReplyBytes);
        Interlocked.Add(ref _sessions, after.Sessions - before.Sessions);
        Interlocked.Add(ref _copies, Math.Sign(after.Sessions) - Math.Sign(before.Sessions));
    }

    /// <summary>Adds to <see cref="ResultBytes"/>, or subtracts if <paramref name="bytes"/> is negative.</summary>
    public void AddResults(long bytes) => Interlocked.Add(ref _resultBytes, bytes);
}

/// <summary>One copy's part of a <see cref="SessionBudget"/>.</summary>
internal readonly record struct SessionUsage(int Sessions, long RecordBytes, long ReplyBytes);
