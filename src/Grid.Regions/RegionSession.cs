using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Queries;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;

namespace Grid.Regions;

/// <summary>One run of a link to another Grid.</summary>
internal sealed class RegionSession(IFollowTarget target, RegionConnector connector, TimeProvider time, ILogger logger) : IFollowSession
{
    private static readonly TimeSpan UpkeepPeriod = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource<(RegionPair Pair, ChangeStream Stream, PlannedSwitch Switch)> _started =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    public async Task RunAsync(CancellationToken cancellation)
    {
        if (RegionState.Of(target.Link).IsFrozen)
        {
            target.Report(new FollowProgress(FollowState.Connecting) { Detail = "frozen until the follower has taken over" });
            await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellation);
        }

        if (target.Link.Source == SourceSwitch.Fenced)
        {
            throw new FollowException(
                "A follower has taken over these keyspaces, so they are read-only here. Save what you need of them, and then follow it with " +
                $"'grid follow URL --name {target.Link.Name} --keyspace ... --replace'. To write in both clusters, run 'grid follow stop'.");
        }

        // Shards that restart from disk resume at different moments, so they may have different parts of a group.
        RegionCluster local = connector.Local();
        if (target.Link.IsComplete && (await local.DescribeAsync(target.Link, cancellation)).BranchId != RegionState.Of(target.Link).BranchId)
            await target.BeginSyncAsync(cancellation);
        await using RegionCluster source = await connector.ConnectAsync(target.Link, cancellation);
        RegionPair pair = new(target, source, local);
        ShardWriter writer = new(target);
        SourcePosition[] positions = await writer.LoadAsync(cancellation);
        await SeedAsync(pair, writer, positions, cancellation);
        using ChangeStream stream = new(pair, writer, time, logger);
        PlannedSwitch planned = new(pair, stream, time);
        RegionDescription own = await KeepUpAsync(pair, planned, isFirst: !Array.Exists(positions, static one => one.IsValid), cancellation);
        _started.SetResult((pair, stream, planned));

        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task[] loops = [stream.RunAsync(positions, own.BranchId, stop.Token), KeepUpPeriodicallyAsync(pair, planned, stop.Token)];
        Task ended = await Task.WhenAny(loops);
        await stop.CancelAsync();
        await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended;
    }

    public async Task<FollowComparison> VerifyAsync(CancellationToken cancellation)
    {
        (RegionPair pair, ChangeStream stream, _) = await _started.Task.WaitAsync(cancellation);
        return await new RegionVerifier(pair, stream, time).RunAsync(cancellation);
    }

    public async Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation) =>
        await (await _started.Task.WaitAsync(cancellation)).Switch.DrainAsync(request, cancellation);

    /// <summary>After a planned switch, stores the positions at which the new source was equal to this cluster.</summary>
    private async Task SeedAsync(RegionPair pair, ShardWriter writer, SourcePosition[] positions, CancellationToken cancellation)
    {
        if (RegionState.Of(target.Link) is not { Seeds: { } seeds } state)
            return;

        // A shard that has restarted from disk since the freeze may have lost its last writes.
        if ((await pair.Local.DescribeAsync(target.Link, cancellation)).BranchId == state.BranchId)
        {
            await Task.WhenAll(Enumerable.Range(0, positions.Length)
                .Select(shard => writer.StoreAsync(shard, positions[shard] = SourcePosition.Read(seeds[shard]), cancellation)));
        }

        await target.SaveStateAsync((state with { Seeds = null }).ToJson(), cancellation);
    }

    /// <summary>Checks the source, undoes an abandoned freeze, keeps the epochs apart and adds indexes. Describes this cluster.</summary>
    private async Task<RegionDescription> KeepUpAsync(RegionPair pair, PlannedSwitch planned, bool isFirst, CancellationToken cancellation)
    {
        RegionDescription source = await pair.DescribeSourceAsync(cancellation);
        await planned.ThawAbandonedAsync(source, cancellation);
        RegionDescription own = await EpochSkip.RunAsync(
            target,
            pair.Local,
            head => (source.Heads[head.Shard].Mark, source.Heads[head.Shard].Epoch),
            isFirst ? EpochGap.ToPass : EpochGap.ToKeepApart,
            cancellation);
        foreach ((KeyspaceFacts theirs, KeyspaceFacts ours) in source.Keyspaces.Zip(own.Keyspaces))
            await AddIndexesAsync(pair.Local, theirs, ours).WaitAsync(cancellation);
        return own;
    }

    /// <summary>Adds the source's indexes. An index of this cluster with the same name is kept, and none is dropped.</summary>
    private static async Task AddIndexesAsync(RegionCluster local, KeyspaceFacts theirs, KeyspaceFacts ours)
    {
        static IndexDefinition Decode(string index) => IndexDefinition.Decode(Convert.FromBase64String(index));
        IIndexGrain grain = local.Grains.GetGrain<IIndexGrain>(0);
        List<IndexDefinition> own = [.. ours.Indexes.Select(Decode)];
        foreach (IndexDefinition index in theirs.Indexes.Select(Decode))
        {
            if (own.Count < IndexDefinition.MaxPerKeyspace && !own.Exists(other => other.Name == index.Name))
            {
                await grain.SetIndexAsync(ours.Name, index.Name, index.Encode(), force: true);
                own.Add(index);
            }

            bool lacksConstraint = theirs.UniqueIndexes?.Contains(index.Name) is true && ours.UniqueIndexes?.Contains(index.Name) is false;
            if (lacksConstraint && own.Contains(index))
                await grain.SetIndexAsync(ours.Name, index.Name, (index with { Unique = new() }).Encode());
        }
    }

    private async Task KeepUpPeriodicallyAsync(RegionPair pair, PlannedSwitch planned, CancellationToken cancellation)
    {
        while (!planned.IsOverdue)
        {
            await Task.Delay(UpkeepPeriod, time, cancellation);
            try
            {
                await KeepUpAsync(pair, planned, isFirst: false, cancellation);
            }
            catch (InvalidOperationException)
            {
                // A shard without a primary must not stop the others. The stream itself reports every other such problem.
                continue;
            }
        }

        throw new InvalidOperationException("The switch was not completed.");
    }
}
