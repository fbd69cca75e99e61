using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The progress of moving a shard's primary.</summary>
/// <param name="Done">Whether the primary is on the target silo.</param>
/// <param name="Problem">The reason why the move cannot continue, or null if it can.</param>
/// <param name="Phase">A description of the current step.</param>
[GenerateSerializer, Immutable, Alias("Grid.MoveProgress")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record MoveProgress([property: Id(0)] bool Done, [property: Id(1)] string? Problem, [property: Id(2)] string Phase);

/// <summary>The consequences of recovering a shard that has no in-sync copy.</summary>
[GenerateSerializer, Immutable, Alias("Grid.LossReport")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LossReport
{
    /// <summary>The shard.</summary>
    [Id(0)] public required int Shard { get; init; }

    /// <summary>The reason why the loss cannot be accepted now, or null if it can.</summary>
    [Id(1)] public string? Obstacle { get; init; }

    /// <summary>The silos of the last in-sync set, all of which have lost their copies.</summary>
    [Id(2)] public IReadOnlyList<string> LostSilos { get; init; } = [];

    /// <summary>The silo whose copy the shard recovers from.</summary>
    [Id(3)] public string Silo { get; init; } = "";

    /// <summary>Whether no copy survived, so the shard restarts empty.</summary>
    [Id(4)] public bool Empty { get; init; }

    /// <summary>The epoch of the copy's last mutation.</summary>
    [Id(5)] public long Epoch { get; init; }

    /// <summary>The offset of the copy's last mutation. Later mutations are lost.</summary>
    [Id(6)] public long Offset { get; init; }

    /// <summary>The number of entries in the copy.</summary>
    [Id(7)] public long Entries { get; init; }

    /// <summary>The last epoch in the shard record.</summary>
    [Id(8)] public long RecordedEpoch { get; init; }

    /// <summary>The number of mutations that the copy has logged but not applied. The recovery includes them.</summary>
    [Id(9)] public long Unapplied { get; init; }

    /// <summary>The unfinished transactions that involve the shard, without their keys. Null if the cluster cannot run transactions.</summary>
    [Id(10)] public TransactionReport? Transactions { get; init; }

    /// <summary>
    /// The stopped silos that have an in-sync copy on disk. If they start with their data directories, the shard recovers.
    /// </summary>
    [Id(11)] public IReadOnlyList<string>? StoppedDisks { get; init; }
}
