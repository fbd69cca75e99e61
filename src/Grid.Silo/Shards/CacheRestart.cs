using Grid.Client.Contracts.Operator;
using Grid.Consensus;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Grid.Silo.Shards;

/// <summary>Restarts a lost shard of a cache empty, once every silo with an in-sync copy has certainly stopped.</summary>
/// <remarks>
/// The shard keeps its record and continues in a higher epoch, so versions and fencing tokens still rise. A silo that was only voted dead
/// may be paused or partitioned, and an outdated copy would bring deleted entries back. Both cases are left to an operator.
/// </remarks>
internal sealed partial class CacheRestart(
    ShardSupervisor supervisor,
    ShardPolls polls,
    ShardRecordStore records,
    IMembershipTable table,
    SiloMembership membership,
    IGridSiloServiceClient silos,
    GridSettings settings,
    EventRing events,
    TimeProvider time,
    ILogger<CacheRestart> logger) : SiloLoop
{
    private const int MaxConcurrentShards = 64;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>Returns whether a silo has recorded its own exit, or has a successor at its address.</summary>
    /// <remarks>A missing row counts too, because Orleans removes only the rows of silos that died long ago.</remarks>
    internal static bool HasExited(SiloAddress silo, MembershipTableData members) =>
        members.TryGet(silo)?.Item1 is not { } row
        || (row.Status == SiloStatus.Dead && row.SuspectTimes?.Exists(vote => vote.Item1.Equals(silo)) is true)
        || members.Members.Any(member => member.Item1.SiloAddress.IsSuccessorOf(silo));

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (settings.Current.Profile != GridProfile.Cache)
            return;
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        ParallelOptions parallel = new() { MaxDegreeOfParallelism = MaxConcurrentShards, CancellationToken = stopping };
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (settings.Current.Profile == GridProfile.Cache && supervisor.Problems is { Count: > 0 } unavailable)
                await Parallel.ForEachAsync(unavailable.Select(static shard => shard.Key), parallel, CheckAsync);
        }
    }

    private async ValueTask CheckAsync(int shard, CancellationToken stopping)
    {
        try
        {
            if (await polls.DecideAsync(shard) is ({ IsLost: true }, { } lost) && await HaveStoppedAsync(lost.Record, stopping))
                await RestartAsync(shard, lost);
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            // Each storage provider has its own exception types.
            LogFailed(failure, shard);
        }
    }

    private async Task<bool> HaveStoppedAsync(ShardRecord record, CancellationToken stopping)
    {
        MembershipTableData members = await table.ReadAllAsync(stopping).WaitAsync(StoreAttempt.TimeMax, stopping);
        foreach (SiloAddress silo in record.InSync.Select(static copy => SiloAddress.FromParsableString(copy.Silo)))
        {
            if (!HasExited(silo, members) && !await ClosedPorts.RefusesAsync(silo.Endpoint, stopping))
                return false;
        }

        return true;
    }

    private async Task RestartAsync(int shard, StoredRecord lost)
    {
        // A firewall can also refuse connections, so wait until a primary behind it has lost its lease.
        int waitMs = TakeoverPlan.WaitBeforeAnewMs(settings.Current.LeaseMs, settings.Current.ReplicaTimeoutMs);
        await Task.Delay(TimeSpan.FromMilliseconds(waitMs), time, Stopping);
        (LossPlan plan, StoredRecord stored) = await polls.DecideLossAsync(shard);
        if (plan is not { Obstacle: null, Best: null } || stored.ETag != lost.ETag)
            return;

        // An earlier attempt may have created the empty copy already.
        await silos.At(membership.Local).MakeEmptyCopyAsync(shard, plan.Epoch - 1);
        if (await polls.AskAsync(shard, membership.Local, Period) is not { State: (int)CopyState.Complete, PositionOffset: 0 } empty)
            return;
        ShardRecord next = plan.Next(stored.Record, new CopyName(empty.Silo, empty.CopyId), Guid.NewGuid(), Guid.NewGuid());
        if (!(await records.WriteAsync(next, stored.ETag, Stopping)).Written)
            return;
        events.Add(EventKind.LossAccepted, EventSeverity.Warning, shard, next.Epoch, "its silos have stopped: the cache restarts empty");
        LogRestarted(shard);
        supervisor.Wake(shard);
    }

    [LoggerMessage(EventId = 2880, Level = LogLevel.Information,
        Message = "Shard {Shard} of the cache restarts empty, because all silos with a copy have stopped")]
    private partial void LogRestarted(int shard);

    [LoggerMessage(EventId = 2881, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to check whether it is lost; retrying")]
    private partial void LogFailed(Exception failure, int shard);
}
