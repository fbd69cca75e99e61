namespace Grid.Benchmarks.Pages;

/// <summary>The processes of a <see cref="PageCluster"/>, one on each host.</summary>
/// <param name="Silos">The number of hosts, from the first on, whose process embeds a silo. The others are clients.</param>
/// <param name="Hosts">The number of hosts.</param>
/// <param name="FirstServing">The first host that gets requests. A silo before it stands for a standalone one.</param>
/// <param name="HasLeasedCache">Whether the cache's keyspace has that setting.</param>
internal sealed record PageLayout(int Silos, int Hosts, int FirstServing = 0, bool HasLeasedCache = false)
{
    public const int MaxHosts = 6;

    /// <summary>Three instances that each embed a silo.</summary>
    public static PageLayout Default { get; } = new(PageCluster.Instances, PageCluster.Instances);
}
