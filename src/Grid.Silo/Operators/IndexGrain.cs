using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Formats.Queries;
using Grid.Silo.Keyspaces;
using Grid.Silo.Security;
using Orleans.Concurrency;
using Orleans.Serialization.Invocation;

namespace Grid.Silo.Operators;

/// <summary>Reads and changes index definitions.</summary>
[StatelessWorker, Reentrant, GrainType("grid-indexes")]
internal sealed class IndexGrain(ClusterKeyspaces keyspaces, CallGate gate) : Grain, IIndexGrain, IIncomingGrainCallFilter
{
    public async Task Invoke(IIncomingGrainCallContext context)
    {
        // A redeclaration is answered without running it, because it would create an index that is dropped in the meantime.
        if (await IsRedeclarationAsync(context))
            context.Response = Response.FromResult(false);
        else
            await gate.CheckAsync(context, typeof(IIndexGrain));
    }

    public async Task<byte[][]> GetIndexesAsync(string keyspace)
    {
        Checks.KeyspaceName(keyspace);
        KeyspacesState state = (await keyspaces.InspectAsync()).State;
        return [.. IndexRules.Decode(state).GetValueOrDefault(keyspace, []).Select(static index => index.EncodeForListing())];
    }

    public Task<bool> SetIndexAsync(string keyspace, string name, byte[]? definition)
    {
        Checks.KeyspaceName(keyspace);
        return keyspaces.ChangeIndexAsync(keyspace, name, definition is null ? null : IndexDefinition.Decode(definition));
    }

    /// <summary>Returns whether a user of a keyspace declares an index that exists, as applications do when they start.</summary>
    private async Task<bool> IsRedeclarationAsync(IIncomingGrainCallContext call) =>
        call.MethodName is nameof(SetIndexAsync)
        && await gate.IdentifyAsync(call, typeof(IIndexGrain)) is { } user
        && !user.Everywhere.HasFlag(GridPermissions.Administer)
        && (call.Request.GetArgument(0), call.Request.GetArgument(2)) is (string keyspace, byte[] definition)
        && user.EffectiveOn(Encoding.UTF8.GetBytes(keyspace)).HasFlag(GridPermissions.View)
        && IndexRules.Decode((await keyspaces.InspectAsync()).State).GetValueOrDefault(keyspace, []).Contains(IndexDefinition.Decode(definition));
}
