namespace Grid.Formats.Mutations;

/// <summary>
/// The hidden keyspace of a shard in which large collections are built before they move to their keys.
/// </summary>
internal static class StagingKeyspace
{
    /// <summary>A client cannot use a name that starts with a zero byte.</summary>
    public const string Name = "\0staging";
}
