using Grid.Formats.Journal;

namespace Grid.Replication.Disk;

/// <summary>The settings of a silo's journal.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record JournalOptions
{
    /// <summary>The cluster that owns the data. A folder of another cluster is rejected.</summary>
    public required string Cluster { get; init; }

    /// <summary>The size in bytes after which a new segment starts.</summary>
    public long SegmentBytes { get; init; } = 64 << 20;

    /// <summary>The total segment size in bytes above which the copies that pin the oldest segment need new checkpoints.</summary>
    /// <remarks>If half the total size of the checkpoints is more, that applies instead.</remarks>
    public long LogBytesMax { get; init; } = 1L << 30;

    /// <summary>
    /// The mutation bytes that a copy may always have after its checkpoint. Above both this and the checkpoint's size, it needs a new one.
    /// </summary>
    /// <remarks>It is the size of a segment, because more frequent checkpoints of a busy copy would free no files.</remarks>
    public long CopyLogBytes { get; init; } = 64 << 20;

    /// <summary>The bytes taken from one copy while its lock is held. One mutation may exceed this.</summary>
    public int TakeBytes { get; init; } = 256 << 10;

    /// <summary>The bytes taken from all copies before they are written. One mutation may exceed this.</summary>
    public int BatchBytes { get; init; } = 512 << 10;

    /// <summary>
    /// The bytes reserved, if the folder reports free space, so that on a full disk a new segment can start and free older files.
    /// </summary>
    public int SpareBytes { get; init; } = 1 << 20;

    /// <summary>Reads the silo's clocks, which are recorded with each batch. Null to record none.</summary>
    public Func<ClockMoment>? Clock { get; init; }

    /// <summary>Runs an action for each index below a count. The default is sequential, and the host can supply a parallel loop.</summary>
    internal Action<int, Action<int>> ForAll { get; init; } = static (count, act) =>
    {
        for (int i = 0; i < count; i++)
            act(i);
    };
}

/// <summary>A snapshot of a journal's statistics.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record JournalCounts
{
    /// <summary>The number of bytes written to segments.</summary>
    public long Written { get; init; }

    /// <summary>The number of flushes.</summary>
    public long Flushes { get; init; }

    /// <summary>The number of segments.</summary>
    public int Segments { get; init; }

    /// <summary>The total size of the segments in bytes.</summary>
    public long SegmentBytes { get; init; }

    /// <summary>The number of unneeded files that could not be deleted. Deletion is retried with the next segment.</summary>
    public int NotRemoved { get; init; }
}

/// <summary>
/// The exception that is thrown when a folder belongs to another cluster or was written by a later release. Nothing in it was changed.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class JournalRefusedException(string message) : Exception(message);
