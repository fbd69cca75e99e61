namespace Grid.Silo.Membership;

/// <summary>Identifies the silos with Grid in the cluster of an application, without contacting them.</summary>
internal interface ICopyHolders
{
    /// <summary>Returns the silos that a shard record names. It omits those of the records that cannot be read.</summary>
    Task<IReadOnlySet<string>> ReadAsync();
}
