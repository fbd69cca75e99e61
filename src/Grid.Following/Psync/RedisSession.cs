using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Rdb;

namespace Grid.Following.Psync;

/// <summary>One run of a link to Redis or Valkey: what both modes share.</summary>
internal abstract class RedisSession(IFollowTarget target, string credentialsDirectory, TimeProvider time) : IFollowSession
{
    protected static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>How long no client may write before the source counts as drained.</summary>
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource<SourceLayout> _found = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<SourceLayout> _complete = new(TaskCreationOptions.RunContinuationsAsynchronously);

    protected IFollowTarget Target => target;

    protected TimeProvider Time => time;

    /// <summary>A number that changes with the writes that the source's statistics may not show.</summary>
    protected virtual long ObservedWrites => 0;

    public async Task RunAsync(CancellationToken cancellation)
    {
        try
        {
            SourceSettings settings = new(target.Link, credentialsDirectory);
            await ConcurrentWork.RunAsync([token => FollowAsync(settings, token), WatchPeersAsync], cancellation).ConfigureAwait(false);
        }
        catch (ResyncException)
        {
            await target.BeginSyncAsync(cancellation).ConfigureAwait(false);
            throw;
        }
        catch (RdbFormatException unknown) when (unknown.Error is RdbError.Unsupported or RdbError.TooLarge)
        {
            throw new FollowException($"Grid cannot read a value of the source: {unknown.Detail}.", unknown);
        }
    }

    public async Task<FollowComparison> VerifyAsync(CancellationToken cancellation)
    {
        SourceLayout layout = await _complete.Task.WaitAsync(cancellation).ConfigureAwait(false);
        FollowComparison result = await CompareAsync(layout, cancellation).ConfigureAwait(false);
        string[] unasked = await SourcePeers.ConfirmAsync(layout, time, cancellation).ConfigureAwait(false);
        return result with { Details = [.. result.Details, .. unasked] };
    }

    public async Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation)
    {
        if (request.Reverse is not null)
            throw new GridException("Redis and Valkey cannot follow Grid. Promote without --reverse.");
        long began = time.GetTimestamp();
        SourceLayout layout = await _complete.Task.WaitAsync(cancellation).ConfigureAwait(false);
        do
        {
            (string before, _) = await MarkAsync(layout, cancellation).ConfigureAwait(false);
            await Task.Delay(QuietPeriod, time, cancellation).ConfigureAwait(false);
            (string quiet, SourceInfo[] infos) = await MarkAsync(layout, cancellation).ConfigureAwait(false);
            if (quiet != before)
                continue;
            string[] caughtUp = await CatchUpAsync(layout, infos, cancellation).ConfigureAwait(false);

            // A primary is also quiet when its clients have moved to a promoted replica.
            string[] notes = [.. caughtUp, .. await SourcePeers.ConfirmAsync(layout, time, cancellation).ConfigureAwait(false)];
            if ((await MarkAsync(layout, cancellation).ConfigureAwait(false)).Mark != quiet)
                continue;
            return infos.All(static info => info.IsPrimary)
                ? [.. notes, "The source still accepts writes, and Grid no longer receives them."]
                : [.. notes, "The source is a replica. Writes that it had not received from its own primary are not in Grid."];
        }
        while (time.GetElapsedTime(began) + (2 * QuietPeriod) < request.Timeout);
        throw new GridException("Clients are still writing to the source. Stop them, and promote again.");
    }

    protected abstract Task FollowAsync(SourceSettings settings, CancellationToken cancellation);

    protected abstract Task<FollowComparison> CompareAsync(SourceLayout layout, CancellationToken cancellation);

    /// <summary>Returns when Grid has all data of a source that is not being written.</summary>
    /// <param name="layout">The source.</param>
    /// <param name="infos">The state of each primary after its last write.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Sentences for the operator.</returns>
    protected abstract Task<string[]> CatchUpAsync(SourceLayout layout, SourceInfo[] infos, CancellationToken cancellation);

    /// <summary>Finds the source, and remembers the nodes of a cluster in case the one in the URL goes away.</summary>
    protected async Task<SourceLayout> FindAsync(SourceSettings settings, Func<SourceInfo, bool> hasHistory, CancellationToken cancellation)
    {
        // The nodes of an earlier URL belong to another source.
        (string owner, string stored) = ($"{target.Link.Source} ", target.Link.SourceState);
        SourceAddress[] known = stored.StartsWith(owner, StringComparison.Ordinal) ? SourceAddress.ParseList(stored[owner.Length..]) : [];
        SourceLayout layout = await SourceLayout.FindAsync(settings, known, hasHistory, cancellation).ConfigureAwait(false);
        string state = owner + string.Join(',', layout.Nodes.Select(static node => node.ToString()).Order(StringComparer.Ordinal));
        if (state != stored)
            await target.SaveStateAsync(state, cancellation).ConfigureAwait(false);

        // The layout of a cluster is the view of one node.
        if (layout.Primaries[0].IsInCluster)
            await SourcePeers.ConfirmAsync(layout, time, cancellation).ConfigureAwait(false);
        _found.SetResult(layout);
        return layout;
    }

    /// <summary>Reports the progress of a sync until it has ended, and then makes the keyspaces readable.</summary>
    protected async Task AwaitSyncAsync(SourceLayout layout, Task sync, Func<long> loadedKeys, CancellationToken cancellation)
    {
        while (!sync.IsCompleted)
        {
            if (!target.Link.IsComplete)
                target.Report(new FollowProgress(FollowState.Syncing) { Detail = $"{loadedKeys()} keys loaded" });
            await Task.WhenAny(sync, Task.Delay(ReportInterval, time, cancellation)).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
        }

        await sync.ConfigureAwait(false);
        if (!target.Link.IsComplete)
            await target.CompleteSyncAsync(cancellation).ConfigureAwait(false);
        _complete.SetResult(layout);
    }

    private async Task WatchPeersAsync(CancellationToken cancellation)
    {
        using SourcePeers peers = new(await _found.Task.WaitAsync(cancellation).ConfigureAwait(false), time);
        await peers.WatchAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Returns text that changes with every write of a client, and the state of each primary.</summary>
    private async Task<(string Mark, SourceInfo[] Infos)> MarkAsync(SourceLayout layout, CancellationToken cancellation)
    {
        SourceInfo[] infos = await Task.WhenAll(layout.Primaries.Select(async primary =>
        {
            using SourceConnection connection = await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false);
            await layout.ConfirmAsync(connection, cancellation).ConfigureAwait(false);
            return await SourceInfo.ReadAsync(connection, "default", cancellation).ConfigureAwait(false);
        })).ConfigureAwait(false);
        return ($"{ObservedWrites} {string.Join(' ', infos.Select(static info => info.WriteMark))}", infos);
    }
}
