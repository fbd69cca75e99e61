namespace Grid.Formats.Operations;

/// <summary>The move of a frozen keyspace's keys to other shards, as primaries see it. See src/docs/internals/metadata.md.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Token">The secret of the one run that may move keys, or an empty string if none may.</param>
/// <param name="Target">The placement that the run moves the keys to.</param>
internal sealed record KeyRelocation(string Keyspace, string Token, KeyPlacement Target)
{
    /// <summary>The key in the staging keyspace that each mutation of a move writes, so that readers of the log can recognize it.</summary>
    public static ReadOnlySpan<byte> MarkerKey => "relocation"u8;

    /// <summary>Returns the name only, because a record would print its secret.</summary>
    public override string ToString() => Keyspace;
}
