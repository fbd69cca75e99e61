using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Grid.Silo.Metadata;
using Grid.Silo.Records;

namespace Grid.Silo.Keyspaces;

/// <summary>Gives the Redis databases of a new cluster the prefix rule for BullMQ.</summary>
/// <remarks>
/// The claim holds the decision, so every silo that continues the bootstrap stores the same routing. The claim also raises the format
/// level, in the steps of <see cref="ClusterFormat"/>. A cluster that starts with an older silo gets neither the rule nor the level.
/// </remarks>
internal sealed class InitialRouting(
    ClusterBootstrap bootstrap,
    ClusterFormat format,
    ClusterKeyspaces keyspaces,
    IRoutingParticipants cluster,
    GridSettings settings,
    TimeProvider time) : IInitialRouting
{
    /// <summary>Returns the keyspaces that get the rule if a silo with these options creates the cluster.</summary>
    public static string[] KeyspacesOf(GridOptions options) =>
        options.RespPort == 0 || options.RespSingleShard ? [] : [.. options.RespKeyspaces.Distinct()];

    public async Task ProposeAsync(ClusterState claim)
    {
        if (KeyspacesOf(settings.Current) is not { Length: > 0 } names)
            return;
        if (await format.CheckSilosAsync(FormatLevels.Fourth) is { IsTransient: false })
            return;
        claim.BullMqKeyspaces = [.. names];
        claim.PendingFormatLevel = FormatLevels.Fourth;
    }

    public async Task<bool> TryApplyAsync(StoredValue<ClusterState> claim)
    {
        if (claim.State.PendingFormatLevel != 0 && !await TryDecideAsync(claim))
            return false;
        if (claim.State.BullMqKeyspaces is not { Count: > 0 } names)
            return true;

        // ClusterWatch retries and reports a failure to save the level.
        _ = bootstrap.Store.Format.Adopt(claim.State.FormatLevel);

        // This silo has the level now, so this only announces it to the others.
        await format.RaiseAsync(claim.State.FormatLevel);
        await keyspaces.ChangeRoutingAsync(routing =>
            routing.Version == KeyspaceRouting.InitialVersion ? RoutingState.ForNewCluster(names, time.GetUtcNow()) : null);
        return await cluster.ReloadEverywhereAsync() is [];
    }

    private async Task<bool> TryDecideAsync(StoredValue<ClusterState> claim)
    {
        FormatLevelRefusal? refusal = await format.CheckSilosAsync(claim.State.PendingFormatLevel);
        if (refusal is { IsTransient: true })
            return false;
        ClusterState decided = claim.State.Copy();
        decided.PendingFormatLevel = 0;
        if (refusal is null)
            decided.FormatLevel = claim.State.PendingFormatLevel;
        else
            decided.BullMqKeyspaces = null;
        await bootstrap.Store.WriteAsync(claim, decided);
        return true;
    }
}
