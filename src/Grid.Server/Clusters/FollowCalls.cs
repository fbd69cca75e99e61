using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Clusters;

/// <summary>The calls about links that several commands make, and the text of their results.</summary>
internal static class FollowCalls
{
    private const int MaxNamedKeyspaces = 5;

    /// <exception cref="CommandException">The silos cannot follow a source.</exception>
    public static async Task<IFollowGrain> OpenAsync(ClusterConnection cluster, CancellationToken cancellation)
    {
        IGrainFactory grains = cluster.Services.GetRequiredService<IGrainFactory>();
        ClusterInfo info = await grains.GetGrain<IGridManagementGrain>(0).GetClusterInfo().AsTask().WaitAsync(cancellation);
        return info.SupportedFormatLevel >= FormatLevels.Extended
            ? grains.GetGrain<IFollowGrain>(0)
            : throw new CommandException(
                ExitCode.Failed, $"following needs version 0.3.0 on all silos, but a silo has version {info.Version}.");
    }

    /// <summary>Returns the links. A cluster below their format level has none.</summary>
    public static async Task<FollowStatus[]> GetLinksAsync(
        ClusterConnection cluster, ClusterStatus status, CancellationToken cancellation) =>
        status.FormatLevel < FormatLevels.Extended
            ? []
            : await OperatorCalls.ReadAsync(
                cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0).GetLinksAsync, cancellation);

    public static string NamesOf(IReadOnlyList<string> keyspaces) =>
        $"{(keyspaces.Count == 1 ? "keyspace" : "keyspaces")} {string.Join(", ", keyspaces.Take(MaxNamedKeyspaces))}" +
        (keyspaces.Count > MaxNamedKeyspaces ? $" and {keyspaces.Count - MaxNamedKeyspaces} more" : "");

    /// <summary>Removes control characters, because the text can come from the source.</summary>
    public static string Plain(string text) => string.Concat(text.Select(static letter => char.IsControl(letter) ? ' ' : letter));
}
