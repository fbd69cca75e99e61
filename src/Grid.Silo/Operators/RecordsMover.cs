using Grid.Client.Contracts.Operator;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Security.Users;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Operators;

/// <summary>
/// Migrates membership and shard records to the next store while the silos are running. The cluster state moves first, because no release
/// starts without it. Membership moves next, after which no silo can join through the old store. The shard records move once every silo is
/// known to follow. Finally, silos configured with only the next store are allowed to start.
/// </summary>
/// <remarks>Any silo can run or resume the migration, even concurrently, because each step determines what is left to do.</remarks>
internal sealed partial class RecordsMover(
    ShardRecordStore records,
    ClusterBootstrap bootstrap,
    SiloMembership membership,
    IClusterMembershipService cluster,
    IGridSiloServiceClient silos,
    IOptions<GridOptions> options,
    EventRing events,
    TimeProvider time,
    ILogger<RecordsMover> logger,
    ClusterUsers users,
    ClusterKeyspaces keyspaces,
    SuspensionStore suspensions,
    MovingTable? table = null,
    NextRecords? next = null) : SiloLoop
{
    /// <summary>The number of shard records checked or moved concurrently.</summary>
    private const int ShardsAtOnce = 16;

    /// <summary>How long one call moves shard records before it reports progress.</summary>
    private static readonly TimeSpan StepTime = TimeSpan.FromSeconds(5);

    /// <summary>How long a membership step may run before it is left to the next call.</summary>
    private static readonly TimeSpan TableTime = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    protected override ILogger Logger => logger;

    /// <summary>Describes this silo's stores. This reads both tables, so the silo also learns which one is active.</summary>
    public async Task<SiloStores> InspectAsync()
    {
        if (table is null || next is null)
            return new SiloStores("", "", "", null);
        try
        {
            string id = "";
            await StoreAttempt.RunAsync(async cancellation => id = await table.PrepareAsync(cancellation), StoreAttempt.TimeMax);
            await cluster.Refresh(default, CancellationToken.None).AsTask().WaitAsync(StoreAttempt.TimeMax, time);
            return new SiloStores(next.Present, next.Name, id, null);
        }
        catch (Exception failure)
        {
            return new SiloStores(next.Present, next.Name, "", failure.Message.TrimEnd('.'));
        }
    }

    /// <summary>Continues the migration for a few seconds, or only reports its progress.</summary>
    public async Task<RecordsMove> RunAsync(bool begin)
    {
        if (table is null || next is null)
            return new RecordsMove { Obstacle = "no next store is configured; set Clustering:Next and restart the silos one at a time" };
        int done = 0, all = options.Value.ShardCount + 2;
        string? obstacle;
        try
        {
            obstacle = await WhyNotAsync() ?? (begin ? await MoveAsync() : null);
            done = await CountAsync();
        }
        catch (Exception failure)
        {
            LogStopped(failure);
            obstacle = $"{failure.Message.TrimEnd('.')}; try again";
        }

        return new RecordsMove { From = next.Present, To = next.Name, Moved = done, Records = all, Done = obstacle is null && done == all && (await InspectAsync()).NextId.Length == 0, Obstacle = obstacle };
    }

    /// <summary>Prepares the next store in advance.</summary>
    protected override async Task RunAsync(CancellationToken stopping)
    {
        while (table is not null && next is not null)
        {
            try
            {
                await table.PrepareAsync(stopping);
                return;
            }
            catch (Exception failure) when (!stopping.IsCancellationRequested)
            {
                LogNotReady(next.Name, failure.Message);
            }

            await Task.Delay(Pause, time, stopping);
        }
    }

    /// <returns>The reason why the migration cannot continue, or null if it can or is complete.</returns>
    private async Task<string?> MoveAsync()
    {
        if (!await bootstrap.Store.MoveAsync())
            return "the cluster state is missing: the cluster is still bootstrapping, or the store has lost the state and the silos are restoring it";
        await users.MoveAsync();
        await keyspaces.MoveAsync();
        await suspensions.MoveAsync();
        if (!await InTimeAsync(table!.MoveAsync))
            return null;

        // Silos that would not follow can no longer join, but one may have joined since the last check.
        await cluster.Refresh(default, CancellationToken.None).AsTask().WaitAsync(StoreAttempt.TimeMax, time);
        if (await WhyNotAsync() is { } late)
            return late;
        long began = time.GetTimestamp();
        int lost = -1, left = 0;
        await ForEachShardAsync(async shard =>
        {
            if (time.GetElapsedTime(began) > StepTime)
                Interlocked.Increment(ref left);
            else if (!await records.MoveAsync(shard))
                Volatile.Write(ref lost, shard);
        });
        if (lost >= 0)
            return $"the store has no record of shard {lost}; its primary, if it has one, restores it within seconds. Try again, or accept the shard's loss";
        if (left > 0)
            return null;
        bool isNew = false;
        if (await InTimeAsync(async limit => isNew = await table.FinishAsync(limit)) && isNew)
            events.Add(EventKind.Move, EventSeverity.Info, $"membership and shard records have moved from {next!.Present} to {next.Name}");
        return null;
    }

    /// <returns>False if the step timed out. An old cluster's table has a high version, which the next table may have to reach one
    /// increment at a time.</returns>
    private static async Task<bool> InTimeAsync(Func<CancellationToken, Task> step)
    {
        try
        {
            await StoreAttempt.RunAsync(step, TableTime);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    private async Task<int> CountAsync()
    {
        int moved = (await bootstrap.Store.HasMovedAsync() ? 1 : 0)
            + (await table!.HasMovedAsync(CancellationToken.None).WaitAsync(StoreAttempt.TimeMax, time) ? 1 : 0);
        await ForEachShardAsync(async shard =>
        {
            if (await records.HasMovedAsync(shard))
                Interlocked.Increment(ref moved);
        });
        return moved;
    }

    private Task ForEachShardAsync(Func<int, Task> work) =>
        Parallel.ForEachAsync(Enumerable.Range(0, options.Value.ShardCount), new ParallelOptions { MaxDegreeOfParallelism = ShardsAtOnce }, async (shard, _) => await work(shard));

    /// <summary>Checks that every silo knows the destination, because it would otherwise consider the records lost.</summary>
    private async Task<string?> WhyNotAsync()
    {
        (string Silo, SiloStores Stores)[] answers = await Task.WhenAll(membership.Current.Alive.Select(async silo => (SiloAddress.FromParsableString(silo).Endpoint.ToString(), await AskAsync(silo))));
        foreach ((string silo, SiloStores stores) in answers)
        {
            if (stores.Problem is { } problem)
                return $"silo {silo} is not ready: {problem}";
            if (stores.Next != next!.Name || stores.Present != next.Present)
                return $"silo {silo} does not have {next.Present} as its store and {next.Name} as its next store (Clustering:Provider, Clustering:Next); correct its configuration and restart it";
        }

        return answers.Where(static answer => answer.Stores.NextId.Length > 0).DistinctBy(static answer => answer.Stores.NextId).ToArray() is [var one, var other, ..]
            ? $"silos {one.Silo} and {other.Silo} have different stores as {next!.Name}; configure the same store on all silos (Clustering:NextConnectionString or Clustering:Silos) and restart them"
            : null;
    }

    private async Task<SiloStores> AskAsync(string silo)
    {
        if (silo == membership.Local)
            return await InspectAsync();
        try
        {
            return await silos.At(silo).GetStoresAsync().AsTask().WaitAsync(AnswerTime, time);
        }
        catch (Exception failure)
        {
            return new SiloStores("", "", "", $"it did not report its stores: {failure.Message.TrimEnd('.')}");
        }
    }

    [LoggerMessage(EventId = 2304, Level = LogLevel.Warning,
        Message = "{Store} (Clustering:Next) is not ready for the cluster metadata yet: {Reason}")]
    private partial void LogNotReady(string store, string reason);

    [LoggerMessage(EventId = 2305, Level = LogLevel.Warning,
        Message = "The metadata migration was interrupted; it resumes on the next request")]
    private partial void LogStopped(Exception failure);
}
