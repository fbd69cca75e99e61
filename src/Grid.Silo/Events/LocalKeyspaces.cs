using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Silo.Telemetry;

namespace Grid.Silo.Events;

/// <inheritdoc/>
internal sealed class LocalKeyspaces(CopyHost copies, OperationMeter operations) : ILocalKeyspaces
{
    public IEnumerable<KeyspaceReport> GetReports() => KeyspaceCensus.Of(copies, operations, name: null);
}
