using Grid.Following.Links;
using Grid.Formats.Mutations;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Moves this cluster's shards to the epochs that <see cref="Replication.Regions.EpochGap"/> requires.</summary>
internal static class EpochSkip
{
    private const int MaxRounds = 20;

    /// <summary>Leaves an eighth of all epochs for failovers.</summary>
    private const long MaxEpoch = EntryVersion.EpochMax / 8 * 7;

    /// <summary>Moves every shard to at least an epoch, unless that would leave it too few.</summary>
    /// <remarks>A restore into a new cluster is the remedy for one that has used nearly all epochs, so it must then start low.</remarks>
    public static Task RaiseAsync(IFollowTarget target, RegionCluster local, long epoch, CancellationToken cancellation) =>
        RunAsync(target, local, static _ => default, (own, _) => own.Epoch < epoch && epoch <= MaxEpoch ? epoch : 0, cancellation);

    /// <summary>Restarts the terms of the shards that need it, and describes the cluster afterward. Clients retry across the restart.</summary>
    /// <param name="target">The link's run.</param>
    /// <param name="local">This cluster.</param>
    /// <param name="sourceOf">Returns the source's mark and epoch for a shard.</param>
    /// <param name="rule">Returns the epoch to skip to, or 0.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public static async Task<RegionDescription> RunAsync(
        IFollowTarget target,
        RegionCluster local,
        Func<ShardHead, (long Mark, long Epoch)> sourceOf,
        Func<(long Mark, long Epoch), (long Mark, long Epoch), long> rule,
        CancellationToken cancellation)
    {
        for (int round = 0; round < MaxRounds; round++)
        {
            RegionDescription own = await local.DescribeAsync(target.Link, cancellation);
            (ShardHead Head, long Epoch)[] skips =
            [
                .. own.Heads.Select(head => (Head: head, Epoch: rule((head.Mark, head.Epoch), sourceOf(head))))
                    .Where(static skip => skip.Epoch > 0),
            ];
            if (skips.Length == 0)
                return own;
            if (Array.Exists(skips, static skip => skip.Epoch > MaxEpoch))
                throw new FollowException("The source's shards have used nearly all epochs. Restore a backup into a new cluster.");
            await Task.WhenAll(skips.Select(skip => PrimaryLogs.At(local.Grains, skip.Head.Silo).SkipEpochsAsync(skip.Head.Shard, skip.Epoch)))
                .WaitAsync(cancellation);

            // A request makes each primary step down at once, and its retry starts the next term.
            await target.ReadPositionsAsync(cancellation);
        }

        throw new InvalidOperationException("The shards did not start terms in the required epochs; see 'grid status'.");
    }
}
