using Grid.Following.Links;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Both sides of one run of a link.</summary>
internal sealed record RegionPair(IFollowTarget Target, RegionCluster Source, RegionCluster Local)
{
    public FollowLink Link => Target.Link;

    public string[] Keyspaces { get; } = [.. Target.Link.Keyspaces];

    /// <summary>Returns why a source cannot be followed, or null.</summary>
    public static string? FindProblem(RegionDescription source, int shards) => source.Heads.Length == shards
        ? source.RoutingProblem ?? source.LinkProblem
        : $"The source has {source.Heads.Length} shards, and this cluster has {shards}. Create the follower with the same Grid:ShardCount.";

    /// <summary>Describes the source, and checks that it can still be followed.</summary>
    /// <exception cref="FollowException">The source has lost data, which this cluster may be the only one to have.</exception>
    public async Task<RegionDescription> DescribeSourceAsync(CancellationToken cancellation)
    {
        RegionDescription source = await Source.DescribeAsync(Link, cancellation);
        if (source.DataId != Link.Options.GetValueOrDefault(RegionSource.DataIdOption))
        {
            throw new FollowException(
                "The source has been created again or has accepted the loss of a shard, and following it would delete data here. To keep this " +
                "cluster's data, run 'grid follow promote --force'. To replace it with the source's, repeat 'grid follow' with --replace.");
        }

        return FindProblem(source, Target.ShardCount) is { } problem ? throw new InvalidOperationException(problem) : source;
    }
}
