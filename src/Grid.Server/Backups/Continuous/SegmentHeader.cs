using System.Text.Json.Serialization;
using Grid.Client.Contracts.Operator;
using Grid.Server.Transfer;

namespace Grid.Server.Backups.Continuous;

/// <summary>Describes a segment of the log. It has all that a writer needs to continue after it. Persisted as JSON.</summary>
internal sealed record SegmentHeader
{
    public required long Number { get; init; }

    /// <summary>The ID of the source cluster.</summary>
    public required string Cluster { get; init; }

    /// <summary>Identifies an unbroken series of segments. A new one starts when a shard's log cannot be continued.</summary>
    public required Guid Chain { get; init; }

    /// <summary>The size of the chain's mutation files, including those of this segment.</summary>
    public long ChainBytes { get; init; }

    /// <summary>The end of each shard's mutations, or null for a shard that the chain has not read yet.</summary>
    public IReadOnlyList<BackupCursor?> Cursors { get; init; } = [];

    public IReadOnlyList<LogRound> Rounds { get; init; } = [];

    /// <summary>The duration of the chain's last complete round, or null if there is none.</summary>
    public TimeRange? LastComplete { get; init; }

    /// <summary>The first of the segments up to this one that <see cref="Timeline"/> describes.</summary>
    public required long TimelineFrom { get; init; }

    public Timeline Timeline { get; init; } = Timeline.Empty;

    /// <summary>The number of consecutive segments up to this one without mutations and metadata. Version 0.5.0 stored none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long IdleSegments { get; init; }
}

/// <summary>One read of all primaries. Mutations have no time, so they get that of their round.</summary>
/// <param name="Ended">The time when the last reply had arrived. No mutation of the round was committed later.</param>
/// <param name="IsComplete">
/// Whether the log now has everything that was committed before the round began, and no entries were moving between shards. A restore
/// ends at such a round.
/// </param>
/// <param name="Files">The round's mutation files, in their order in the segment.</param>
/// <param name="Metadata">The cluster's metadata if it has changed, and otherwise null.</param>
internal sealed record LogRound(DateTimeOffset Ended, bool IsComplete, IReadOnlyList<LogFile> Files, BackupMetadata? Metadata)
{
    /// <summary>Whether the logs now end at one instant of the cluster. A complete round lacks this only if 0.5.0 stored it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCausal { get; init; }
}

/// <summary>A mutation file within a segment.</summary>
/// <param name="Shard">The shard.</param>
/// <param name="Bytes">The file's size.</param>
/// <param name="WallAheadMs">See <see cref="ShardBackup.WallAheadMs"/>.</param>
internal readonly record struct LogFile(int Shard, int Bytes, long WallAheadMs);

/// <summary>What a backup has besides entries.</summary>
/// <param name="Keyspaces">The keyspaces' definitions, or null if they are unknown.</param>
/// <param name="Users">The users, or null if they are not included.</param>
/// <param name="Incomplete">The keyspaces that a link is still copying.</param>
internal sealed record BackupMetadata(
    IReadOnlyList<KeyspaceDefinition>? Keyspaces, IReadOnlyList<UserRecord>? Users, IReadOnlyList<string> Incomplete);
