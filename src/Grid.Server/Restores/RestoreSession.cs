using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Formats.Following;
using Grid.Server.Clusters;
using Grid.Server.Transfer;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Restores;

/// <summary>Carries out a <see cref="RestorePlan"/> with verified data. Every step is safe to repeat.</summary>
/// <remarks>See src/docs/internals/backup.md.</remarks>
internal sealed class RestoreSession(
    ClusterConnection cluster, RestoreRun run, RestoreSettings settings, DefinitionRestorer definitions, Action<string> note)
{
    /// <summary>The code of the error for a run that is no longer the latest one of its link.</summary>
    public const string DisplacedCode = "FENCED";

    private const int MaxShownConflicts = 10;

    /// <inheritdoc cref="RestorePlan.Checked"/>
    public required IReadOnlySet<string> Checked { get; init; }

    /// <summary>Whether keyspaces may be closed now.</summary>
    public bool IsClosed { get; private set; }

    /// <summary>The number of entries that were not added because their keys exist.</summary>
    public long Kept { get; private set; }

    /// <summary>The number of entries that were not added because a unique index refused them.</summary>
    public long Conflicts { get; private set; }

    /// <summary>The number of entries that the closed keyspaces have evicted. A silo that fails loses its count.</summary>
    public long Evicted { get; private set; }

    public static IRestoreGrain GrainOf(ClusterConnection cluster) =>
        cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IRestoreGrain>(0);

    /// <summary>Closes keyspaces, writes their entries and definitions, and opens them.</summary>
    /// <param name="request">The keyspaces and their treatment.</param>
    /// <param name="whenClosed">Runs before the first write.</param>
    /// <param name="progress">Receives the number of bytes read.</param>
    /// <param name="cancellation">Ends the restore, and leaves the keyspaces closed.</param>
    public async Task WriteClosedAsync(
        RestoreRequest request, Func<Task> whenClosed, Action<double> progress, CancellationToken cancellation)
    {
        IRestoreGrain grain = GrainOf(cluster);
        IsClosed = true;
        RestoreRunInfo link = await BeginAsync(grain, request, cancellation);
        await whenClosed();
        await RestoreRetry.RunAsync(() => definitions.DefineAsync(request.Keyspaces, cancellation), cancellation);
        string[] merged = settings.Mode == RestoreMode.Missing ? [.. request.Keyspaces.Except(link.Empty)] : [];
        long[] before = await CountAsync(merged, cancellation);
        Dictionary<string, long> evictedBefore = await CountEvictedAsync(cancellation);

        RestoreLoader loader = await RestoreRetry.RunAsync(_ => CreateLoaderAsync(link, cancellation), cancellation);
        await run.ReadAsync(request.Keyspaces.ToHashSet(), loader, loader.DrainAsync, progress, cancellation);
        byte[][] positions = await loader.FlushAsync();
        run.Report.Add(loader.Retries);
        Dictionary<string, long> evictedAfter = await CountEvictedAsync(cancellation);
        Evicted = request.Keyspaces.Sum(EvictedFrom);
        foreach ((string keyspace, long earlier, long now) in merged.Zip(before, await CountAsync(merged, cancellation)))
        {
            long sent = run.Report.ByKeyspace.GetValueOrDefault(keyspace);
            Kept += Uncount(keyspace, sent - Math.Clamp(now - earlier + EvictedFrom(keyspace), 0, sent));
        }

        // If the link is gone when the call is repeated, the earlier attempt has removed it.
        if (!await RestoreRetry.RunAsync(async isRepeated => await grain.CompleteRestoreAsync(link, positions) || isRepeated, cancellation))
            throw new GridCommandException(DisplacedCode, "The link has ended.");
        IsClosed = false;

        long EvictedFrom(string name) => Math.Max(0, evictedAfter.GetValueOrDefault(name) - evictedBefore.GetValueOrDefault(name));
    }

    /// <summary>Writes the entries of keyspaces that stay available.</summary>
    public Task WriteOnlineAsync(IReadOnlySet<string> keyspaces, Action<double> progress, CancellationToken cancellation) =>
        run.WriteAsync(keyspaces, CreateTarget, progress, cancellation);

    /// <summary>A refusal has its own remedy, and repeating the command would not help.</summary>
    private static async Task<RestoreRunInfo> BeginAsync(IRestoreGrain grain, RestoreRequest request, CancellationToken cancellation)
    {
        try
        {
            return await RestoreRetry.RunAsync(_ => grain.BeginRestoreAsync(request), cancellation);
        }
        catch (GridException refused) when (refused.GetType() == typeof(GridException))
        {
            throw new CommandException(
                ExitCode.Failed, $"the restore cannot begin; 'grid follow status' lists any closed keyspaces. {refused.Message}", refused);
        }
    }

    private GridTarget CreateTarget() => settings.Mode == RestoreMode.Missing
        ? new MissingEntryTarget(cluster.Grid, settings.Durability, OnSkipped)
        : new GridTarget(cluster.Grid, settings.Durability, definitions);

    private void OnSkipped(string keyspace, GridException? conflict)
    {
        lock (run.Report)
        {
            Uncount(keyspace, 1);
            if (conflict is null)
                Kept++;
            else if (++Conflicts <= MaxShownConflicts)
                note($"warning: {conflict.Message}");
        }
    }

    private long Uncount(string keyspace, long entries)
    {
        run.Report.Written -= entries;
        run.Report.ByKeyspace[keyspace] = run.Report.ByKeyspace.GetValueOrDefault(keyspace) - entries;
        return entries;
    }

    private Task<long[]> CountAsync(string[] keyspaces, CancellationToken cancellation) => Task.WhenAll(keyspaces.Select(name =>
        RestoreRetry.RunAsync(
            async _ => (await cluster.Grid.GetKeyspace(name).GetStatisticsAsync(default, cancellation)).Entries, cancellation)));

    private async Task<Dictionary<string, long>> CountEvictedAsync(CancellationToken cancellation) =>
        (await RestoreRetry.RunAsync(_ => cluster.Operator.GetKeyspacesAsync(null), cancellation)).Keyspaces
            .ToDictionary(static keyspace => keyspace.Name, static keyspace => keyspace.Evicted);

    /// <summary>The routing of a closed keyspace cannot change, so it is read once.</summary>
    private async Task<RestoreLoader> CreateLoaderAsync(RestoreRunInfo link, CancellationToken cancellation)
    {
        KeyspaceCalls calls = Keyspace.Of(cluster.Grid.GetKeyspace(NumberedShards.RoutingKeyspace)).Calls;
        await calls.Dispatcher.Rerouting.RefreshAsync(cancellation);
        NumberedShards shards = new(calls, calls.Dispatcher.ShardCount);
        FollowFence fence = new(link.Link, link.Token, link.Run);
        return new RestoreLoader(fence, calls.Dispatcher.Routing, calls.Dispatcher.ShardCount, Call, cancellation)
        {
            Empty = link.Empty.Where(target => run.Keyspaces.Count(source => settings.NameOf(source) == target) == 1).ToHashSet(),
            KeepsExisting = settings.Mode == RestoreMode.Missing,
            Checked = Checked.Except(link.Empty).ToHashSet(),
            OnRefused = OnSkipped,
        };

        Task<byte[]> Call(int shard, ReadOnlySpan<byte> command) => shards.CallAsync(shard, command, Durability.Replicated, cancellation);
    }
}
