namespace Grid.Client.Contracts.Operator;

/// <summary>Reports on keyspaces without a call to another silo. A silo registers it as a service. Thread-safe.</summary>
internal interface ILocalKeyspaces
{
    /// <summary>Returns the share of each keyspace that is in this silo's primaries.</summary>
    IEnumerable<KeyspaceReport> GetReports();
}
