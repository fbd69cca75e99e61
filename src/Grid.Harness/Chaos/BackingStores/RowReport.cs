namespace Grid.Harness.Chaos.BackingStores;

/// <summary>The result of a round's calls to one keyspace with a backing store. This is also the JSON output.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Acknowledged">The number of writes and deletes that succeeded.</param>
/// <param name="Failed">The number of writes and deletes that were refused or have an unknown outcome.</param>
/// <param name="Reads">The number of checked reads.</param>
/// <param name="RowsCompared">The number of rows that were checked after a flush, during the faults and at the end.</param>
/// <param name="Violations">The lost writes, resurrected deletes, refused writes that took effect, and rows that differ.</param>
internal sealed record RowReport(string Keyspace, long Acknowledged, long Failed, long Reads, long RowsCompared, IReadOnlyList<string> Violations);
