using Grid.Formats.Operations;
using Grid.Silo.Metadata;
using Grid.Silo.Records;

namespace Grid.Silo.Keyspaces;

/// <summary>Gives the Redis databases of a new cluster the prefix rule for BullMQ.</summary>
/// <remarks>The claim holds the decision, so every silo that continues the bootstrap stores the same routing.</remarks>
internal sealed class InitialRouting(
    ClusterKeyspaces keyspaces,
    IRoutingParticipants cluster,
    GridSettings settings,
    TimeProvider time) : IInitialRouting
{
    /// <summary>Returns the keyspaces that get the rule if a silo with these options creates the cluster.</summary>
    public static string[] KeyspacesOf(GridOptions options) =>
        options.RespPort == 0 || options.RespSingleShard ? [] : [.. options.RespKeyspaces.Distinct()];

    public void Propose(ClusterState claim)
    {
        if (KeyspacesOf(settings.Current) is { Length: > 0 } names)
            claim.BullMqKeyspaces = [.. names];
    }

    public async Task<bool> TryApplyAsync(StoredValue<ClusterState> claim)
    {
        if (claim.State.BullMqKeyspaces is not { Count: > 0 } names)
            return true;
        await keyspaces.ChangeRoutingAsync(routing =>
            routing.Version == KeyspaceRouting.InitialVersion ? RoutingState.ForNewCluster(names, time.GetUtcNow()) : null);
        return await cluster.ReloadEverywhereAsync() is [];
    }
}
