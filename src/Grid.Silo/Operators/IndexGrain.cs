using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Formats.Queries;
using Grid.Silo.Keyspaces;
using Grid.Silo.Security;
using Orleans.Concurrency;

namespace Grid.Silo.Operators;

/// <summary>Reads and changes index definitions.</summary>
[StatelessWorker, Reentrant, GrainType("grid-indexes")]
internal sealed class IndexGrain(ClusterKeyspaces keyspaces, CallGate gate) : Grain, IIndexGrain, IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) => gate.CheckAsync(context, typeof(IIndexGrain));

    public async Task<byte[][]> GetIndexesAsync(string keyspace)
    {
        Checks.KeyspaceName(keyspace);
        KeyspacesState state = (await keyspaces.LookAsync()).State;
        return [.. IndexRules.Decode(state).GetValueOrDefault(keyspace, []).Select(static index => index.EncodeForListing())];
    }

    public Task<bool> SetIndexAsync(string keyspace, string name, byte[]? definition)
    {
        Checks.KeyspaceName(keyspace);
        return keyspaces.ChangeIndexAsync(keyspace, name, definition is null ? null : IndexDefinition.Decode(definition));
    }
}
