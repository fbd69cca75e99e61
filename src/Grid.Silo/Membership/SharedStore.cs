namespace Grid.Silo.Membership;

/// <summary>Registered by an external metadata store that Grid provides itself, and whose server many other programs share.</summary>
/// <remarks>
/// All members run Grid, and the server evicts nothing. The silos poll it as seldom as the embedded store, so a new cluster waits longer
/// for running silos to restore its contents.
/// </remarks>
internal sealed class SharedStore;
