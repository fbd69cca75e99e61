using Grid.Client.Contracts.Operator;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Clusters;

/// <summary>The calls about links that several commands make, and the text of their results.</summary>
internal static class FollowCalls
{
    private const int MaxNamedKeyspaces = 5;

    public static IFollowGrain GrainOf(ClusterConnection cluster) =>
        cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0);

    public static Task<FollowStatus[]> GetLinksAsync(ClusterConnection cluster, CancellationToken cancellation) =>
        OperatorCalls.ReadAsync(GrainOf(cluster).GetLinksAsync, cancellation);

    public static string NamesOf(IReadOnlyList<string> keyspaces) =>
        $"{(keyspaces.Count == 1 ? "keyspace" : "keyspaces")} {string.Join(", ", keyspaces.Take(MaxNamedKeyspaces))}" +
        (keyspaces.Count > MaxNamedKeyspaces ? $" and {keyspaces.Count - MaxNamedKeyspaces} more" : "");

    /// <summary>Removes control characters, because the text can come from the source.</summary>
    public static string Plain(string text) => string.Concat(text.Select(static letter => char.IsControl(letter) ? ' ' : letter));
}
