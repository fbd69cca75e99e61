namespace Grid.Client.Contracts;

/// <summary>
/// Raises the cluster's format level. It has the grain type of <see cref="IGridManagementGrain"/>, so the same key reaches the same silo.
/// </summary>
/// <remarks>Only clients of version 0.8.0 call it, if they connect to a silo that is starting.</remarks>
[Alias("Grid.IFormatLevelGrain")]
internal interface IFormatLevelGrain : IGrainWithIntegerKey
{
    /// <summary>Raises the level to at least <paramref name="level"/>.</summary>
    /// <returns>Null on success.</returns>
    [Alias("RaiseFormatLevel")]
    Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level);
}

/// <summary>The reason why the format level was not raised.</summary>
/// <param name="Reason">A clause that names the silos concerned and the remedy.</param>
/// <param name="IsTransient">Whether a retry can succeed without an operator.</param>
[GenerateSerializer, Immutable, Alias("Grid.FormatLevelRefusal")]
internal sealed record FormatLevelRefusal([property: Id(0)] string Reason, [property: Id(1)] bool IsTransient);
