using Grid.Silo.Records;

namespace Grid.Silo.Metadata;

/// <summary>The steps of <see cref="ClusterBootstrap"/> that give a new cluster its prefix rules.</summary>
internal interface IInitialRouting
{
    /// <summary>Adds the proposal of this silo to a claim that has yet to be stored.</summary>
    void Propose(ClusterState claim);

    /// <summary>Applies a stored claim's proposal, and makes every silo load the result. No shard record may be created before.</summary>
    /// <returns>False if a silo did not respond, so that the call must be repeated.</returns>
    Task<bool> TryApplyAsync(StoredValue<ClusterState> claim);
}
