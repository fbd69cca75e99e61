namespace Grid.Silo.Contracts;

/// <summary>Selects unfinished transactions.</summary>
/// <param name="MinAgeMs">The minimum age.</param>
/// <param name="Shard">A shard that they must involve, or null.</param>
/// <param name="Survivor">A silo whose copy of that shard is read even though it is not the primary, or null.</param>
[GenerateSerializer, Immutable, Alias("Grid.TransactionQuery")]
internal sealed record TransactionQuery([property: Id(0)] int MinAgeMs, [property: Id(1)] int? Shard = null, [property: Id(2)] string? Survivor = null);
