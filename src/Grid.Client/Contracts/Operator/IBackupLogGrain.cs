using Grid.Formats.Buffers;

namespace Grid.Client.Contracts.Operator;

/// <summary>
/// Reads the committed mutations of one silo's primaries for a continuous backup. The key is <c>backup-log-GUID/SILO</c>.
/// </summary>
[Alias("Grid.IBackupLogGrain")]
internal interface IBackupLogGrain : IGrainWithStringKey
{
    /// <summary>Starts a series of reads, which has one entry in the audit log.</summary>
    /// <param name="codec">The compression, as a <see cref="Formats.Snapshots.SnapshotCodec"/> value.</param>
    [Alias("Begin")]
    Task BeginAsync(int codec);

    /// <summary>Returns the positions that all shards had committed at one instant during the call, or null if that fails.</summary>
    /// <param name="silos">The silos that have primaries.</param>
    /// <param name="shards">The cluster's number of shards.</param>
    [Alias("FindCut")]
    Task<BackupCursor[]?> FindCutAsync(string[] silos, int shards);

    /// <summary>Returns a run for each shard whose primary is on this silo and holds its lease.</summary>
    /// <param name="cursors">For each shard of the cluster, the end of its previous run, or null to start at its committed offset.</param>
    /// <param name="gaps">Runs with a <see cref="BackupLogRun.BacklogStart"/>. If given, the silo's copies fill those gaps instead.</param>
    /// <param name="cut">The positions at which the runs end, or null for the committed offsets.</param>
    /// <exception cref="InvalidOperationException">The series has ended, because it was idle.</exception>
    [Alias("Next")]
    Task<BackupLogReply> NextAsync(BackupCursor?[] cursors, BackupLogRun[]? gaps = null, BackupCursor[]? cut = null);
}

/// <summary>A position in a shard's log. Persisted as JSON in backups.</summary>
/// <param name="Mark">Identifies the shard's lineage and branch.</param>
/// <param name="Epoch">The epoch of the last mutation that was read.</param>
/// <param name="Offset">The offset of that mutation.</param>
[GenerateSerializer, Immutable, Alias("Grid.BackupCursor")]
internal sealed record BackupCursor([property: Id(0)] long Mark, [property: Id(1)] long Epoch, [property: Id(2)] long Offset);

/// <summary>Describes the mutations of one shard in a reply.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="End">The next cursor, or null if the log cannot continue after the requested one.</param>
[GenerateSerializer, Immutable, Alias("Grid.BackupLogRun")]
internal sealed record BackupLogRun([property: Id(0)] int Shard, [property: Id(1)] BackupCursor? End)
{
    /// <summary>Whether the run reaches the requested cut or, without one, everything that was committed when the call began.</summary>
    [Id(2)] public bool IsCurrent { get; init; }

    /// <summary>The size of the run's mutation file, or 0 if there are no mutations.</summary>
    [Id(3)] public int Bytes { get; init; }

    /// <summary>The keyspaces that the mutations clear.</summary>
    [Id(4)] public string[] Cleared { get; init; } = [];

    /// <summary>
    /// The oldest position from which the primary can continue, if the requested one is in its history but before its backlog. The
    /// backlog of a new copy starts at its sync, so an older copy may still have the mutations in between.
    /// </summary>
    [Id(5)] public BackupCursor? BacklogStart { get; init; }

    /// <summary>The cleared keyspaces whose last clear was part of a restore.</summary>
    [Id(6)] public string[]? Replaced { get; init; }
}

/// <summary>One silo's reply to a read of its logs.</summary>
[GenerateSerializer, Immutable, Alias("Grid.BackupLogReply")]
internal sealed record BackupLogReply
{
    [Id(0)] public required BackupLogRun[] Runs { get; init; }

    /// <summary>The runs' mutation files, in order. Release the buffer with <see cref="PooledBuffer.ReleaseReceived"/>.</summary>
    [Id(1)] public PooledBuffer? Files { get; init; }

    /// <summary>The size of the mutations before compression.</summary>
    [Id(2)] public long LogBytes { get; init; }

    /// <inheritdoc cref="BackupStart.WallAheadMs"/>
    [Id(3)] public long WallAheadMs { get; init; }

    /// <summary>The number of conversions that had begun when the read ended.</summary>
    [Id(4)] public long Conversions { get; init; }

    /// <summary>Whether the last of those was still moving entries between shards, or a restore was incomplete.</summary>
    [Id(5)] public bool IsConverting { get; init; }

    /// <summary>The silo's wall-clock time when the read ended.</summary>
    [Id(6)] public long UnixMs { get; init; }

    /// <summary>Always true. Without it, an unsupported tool would silently record rounds without cuts.</summary>
    [Id(7)] public bool SupportsCuts { get; init; }
}
