namespace Grid.Client.Contracts.Operator;

/// <summary>Keeps the state of <c>grid restore --once</c>. Its key is 0.</summary>
/// <remarks>All calls are safe to repeat.</remarks>
[Alias("Grid.IInitialRestoreGrain")]
internal interface IInitialRestoreGrain : IGrainWithIntegerKey
{
    /// <summary>Returns one of the <see cref="InitialRestoreStates"/>, the description of a started restore, or null if unknown.</summary>
    [Alias("GetInitialRestore")]
    Task<string?> GetInitialRestoreAsync();

    /// <summary>Stores the description of a started restore, unless the cluster has been restored.</summary>
    [Alias("StartInitialRestore")]
    Task StartInitialRestoreAsync(string description);

    /// <summary>Adds users, and records that the cluster has been restored. After the first user, a second call could be denied.</summary>
    /// <exception cref="GridException">The users are invalid.</exception>
    [Alias("CompleteInitialRestore")]
    Task CompleteInitialRestoreAsync(UserRecord[] missingUsers);
}

/// <summary>The persisted states before and after a cluster's first restore.</summary>
internal static class InitialRestoreStates
{
    public const string Pending = "pending";
    public const string Done = "done";
}
