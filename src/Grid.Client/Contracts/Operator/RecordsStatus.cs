using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The status of the embedded metadata store, which holds the membership and shard records.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RecordsStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RecordsStatus
{
    /// <summary>The voters.</summary>
    [Id(0)] public required IReadOnlyList<RecordKeeper> Keepers { get; init; }

    /// <summary>The quorum: the number of voters that must agree for a record to change.</summary>
    [Id(1)] public required int Majority { get; init; }
}

/// <summary>The status of one voter of the metadata store.</summary>
[GenerateSerializer, Immutable, Alias("Grid.RecordKeeper")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RecordKeeper
{
    /// <summary>The voter's address, as HOST:PORT.</summary>
    [Id(0)] public required string Address { get; init; }

    /// <summary>
    /// The state: Votes, Behind (it must catch up), Away, Forgot (it restarted without its state) or Failing (its disk writes fail).
    /// </summary>
    [Id(1)] public required string State { get; init; }

    /// <summary>Whether the voter persists its state. False if it does not respond.</summary>
    [Id(2)] public bool Durable { get; init; }

    /// <summary>The voter's disk error, or null if there is none.</summary>
    [Id(3)] public string? Problem { get; init; }
}
