namespace Grid.Formats.Operations;

/// <summary>Marks a keyspace that only a link to another system can change.</summary>
/// <param name="Link">The link's name.</param>
/// <param name="Token">The link's random ID, which its runner must present.</param>
/// <param name="IsComplete">Whether the keyspace has a complete state of the source, so that it can be read.</param>
internal sealed record FollowedKeyspace(string Link, string Token, bool IsComplete)
{
    /// <summary>The error code of a write.</summary>
    public const string ReadOnlyCode = "READONLY";

    /// <summary>The error code of a read during a sync, and of an access during a restore.</summary>
    public const string LoadingCode = "LOADING";

    /// <summary>Whether the link's source is a backup.</summary>
    public bool IsRestoring => RestoreLinkName.Matches(Link);

    /// <summary>The entries that clients can read by key although <see cref="Reject"/> has an error, or null for none.</summary>
    public UnchangedEntries? Readable { get; init; }

    /// <summary>Returns the error for a client's access, starting with its code, or null if the access is allowed.</summary>
    public string? Reject(string keyspace, bool reads, bool writes) =>
        (reads || writes) && IsRestoring ? $"{LoadingCode} Keyspace '{keyspace}' is being restored from a backup. See 'grid follow status'"
        : writes ? $"{ReadOnlyCode} Keyspace '{keyspace}' follows another system through link '{Link}'. " +
            "Write there, or run 'grid follow promote'"
        : reads && !IsComplete ? $"{LoadingCode} Keyspace '{keyspace}' is incomplete while link '{Link}' copies it. See 'grid follow status'"
        : null;
}
