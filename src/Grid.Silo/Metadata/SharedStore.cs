namespace Grid.Silo.Metadata;

/// <summary>
/// Registered by a metadata store that evicts nothing and that many other programs share. The silos poll it as seldom as the embedded
/// store, so a new cluster waits longer for running silos to restore its contents.
/// </summary>
internal sealed class SharedStore;
