namespace Grid.Client.Contracts.Operator;

/// <summary>Closes keyspaces for a restore, and opens them afterward. Its key is 0.</summary>
/// <remarks>All calls are safe to repeat. A rejected request throws <see cref="GridException"/>.</remarks>
[Alias("Grid.IRestoreGrain")]
internal interface IRestoreGrain : IGrainWithIntegerKey
{
    /// <summary>Throws <see cref="GridAccessDeniedException"/> unless the caller may make the other calls.</summary>
    [Alias("AuthorizeRestore")]
    Task AuthorizeRestoreAsync();

    /// <summary>Creates the restore's link, or takes over that of an unfinished restore of the same keyspaces.</summary>
    [Alias("BeginRestore"), ResponseTimeout("00:05:00")]
    Task<RestoreRunInfo> BeginRestoreAsync(RestoreRequest request);

    /// <summary>Removes the link if every shard has its expected position. Returns false if the link no longer exists.</summary>
    [Alias("CompleteRestore"), ResponseTimeout("01:00:00")]
    Task<bool> CompleteRestoreAsync(RestoreRunInfo run, byte[][] positions);
}

/// <summary>What a restore does with the entries that its keyspaces already have.</summary>
internal enum RestoreMode
{
    /// <summary>There must be none.</summary>
    IntoEmpty = 0,

    /// <summary>All are deleted.</summary>
    Exact = 1,

    /// <summary>All are kept.</summary>
    Missing = 2,

    /// <summary>Those whose keys are in the backup are replaced.</summary>
    Overwrite = 3,
}

/// <summary>A request to begin a restore.</summary>
/// <param name="Source">The backup's location.</param>
/// <param name="Keyspaces">The keyspaces to close.</param>
/// <param name="Mode">The treatment of their entries.</param>
/// <param name="MinEpoch">The epoch that the shards must reach first, unless they are those of the backup.</param>
/// <param name="Lineages">The lineages of the backup's shards.</param>
/// <param name="Command">The command that resumes the restore, for the link's status.</param>
[GenerateSerializer, Immutable, Alias("Grid.RestoreRequest")]
internal sealed record RestoreRequest(
    [property: Id(0)] string Source,
    [property: Id(1)] string[] Keyspaces,
    [property: Id(2)] RestoreMode Mode,
    [property: Id(3)] long MinEpoch,
    [property: Id(4)] Guid[] Lineages,
    [property: Id(5)] string Command)
{
    /// <summary>The keyspaces whose entries stay readable until they are replaced, or null for none.</summary>
    [Id(6)] public string[]? Readable { get; init; }
}

/// <summary>Makes its holder the runner of a restore's link.</summary>
/// <param name="Link">The link's name.</param>
/// <param name="Token">The link's ID.</param>
/// <param name="Run">The run's number.</param>
/// <param name="Empty">The keyspaces that have no entries now.</param>
[GenerateSerializer, Immutable, Alias("Grid.RestoreRunInfo")]
internal sealed record RestoreRunInfo(
    [property: Id(0)] string Link, [property: Id(1)] string Token, [property: Id(2)] long Run, [property: Id(3)] string[] Empty);
