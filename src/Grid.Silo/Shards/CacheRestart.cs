using Grid.Client.Contracts.Operator;
using Grid.Consensus;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Recovery;
using Grid.Replication.Takeover;
using Grid.Silo.Events;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Pairs;
using Grid.Silo.Requests;
using Grid.Silo.Time;
using Microsoft.Extensions.Logging;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Grid.Silo.Shards;

/// <summary>Lets a lost shard of a cache continue without an operator, once no silo with an in-sync copy can be serving it.</summary>
/// <remarks>
/// The shard continues in a higher epoch, so versions and fencing tokens still rise. It restarts empty, because an outdated copy would bring
/// deleted entries back. Only if its record was lost too, which copies were in sync is unknown, and the best one is kept. A silo that was
/// only voted dead may be paused or partitioned, which takes <see cref="GridOptions.RecoverUnattended"/>. A copy on disk is left to an
/// operator.
/// </remarks>
internal sealed partial class CacheRestart(
    ShardSupervisor supervisor,
    ShardPolls polls,
    ShardRecordStore records,
    CopyTakeover takeover,
    CopyHost host,
    PrimaryMap primaries,
    IMembershipTable table,
    SiloConnector connector,
    SiloRole role,
    GridSettings settings,
    EventRing events,
    TimeProvider time,
    ILogger<CacheRestart> logger,
    RegisterNode? node = null) : SiloLoop
{
    private const int MaxConcurrentShards = 64;

    /// <summary>For this long after its renewal, a silo also checks the shards of new silos, which wait for lost records at first.</summary>
    private const int RenewalMs = 30_000;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private long _renewedAtMs = long.MinValue / 2;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    /// <summary>The number of renewals of the metadata. After one, a record can be missing or outdated.</summary>
    private long Renewals => settings.Current.IsMemoryCache ? node?.Set?.Renewals ?? 0 : 0;

    /// <summary>Returns whether a silo has recorded its own exit, or has a successor at its address.</summary>
    /// <remarks>A missing row counts too, because Orleans removes only the rows of silos that died long ago.</remarks>
    internal static bool HasExited(SiloAddress silo, MembershipTableData members) =>
        members.TryGet(silo)?.Item1 is not { } row
        || (row.Status == SiloStatus.Dead && row.SuspectTimes?.Exists(vote => vote.Item1.Equals(silo)) is true)
        || members.Members.Any(member => member.Item1.SiloAddress.IsSuccessorOf(silo));

    /// <summary>Records that this silo has renewed the metadata.</summary>
    public void OnRenewed() => Volatile.Write(ref _renewedAtMs, time.NowMs);

    protected override async Task RunAsync(CancellationToken stopping)
    {
        if (settings.Current is not { Profile: GridProfile.Cache, HoldsData: true })
            return;
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        ParallelOptions parallel = new() { MaxDegreeOfParallelism = MaxConcurrentShards, CancellationToken = stopping };
        while (await timer.WaitForNextTickAsync(stopping))
        {
            if (settings.Current.Profile == GridProfile.Cache && role.Fence is null && FindUnavailable() is { Length: > 0 } unavailable)
                await Parallel.ForEachAsync(unavailable, parallel, CheckAsync);
        }
    }

    private int[] FindUnavailable() => time.NowMs - Volatile.Read(ref _renewedAtMs) < RenewalMs
        ? [.. Enumerable.Range(0, settings.Current.ShardCount).Where(shard => primaries.SiloOf(shard) is null)]
        : [.. supervisor.Problems.Select(static shard => shard.Key)];

    private async ValueTask CheckAsync(int shard, CancellationToken stopping)
    {
        try
        {
            if (await FindLostAsync(shard) is not { } lost)
                return;
            HolderState[] holders = await InspectAsync(lost.Record, stopping);
            if (!CacheLoss.MayRestart(holders, settings.Current.RecoversWithoutProof))
                return;

            // Wait until the last primary has lost its lease, or has fenced itself. A partition can end meanwhile.
            bool areGone = Array.TrueForAll(holders, static holder => holder == HolderState.Gone);
            int waitMs = TakeoverPlan.WaitBeforeAnewMs(settings.Current.LeaseMs, settings.Current.ReplicaTimeoutMs);
            await Task.Delay(TimeSpan.FromMilliseconds(areGone ? waitMs : waitMs + CacheLoss.FenceMs), time, stopping);
            if (areGone || CacheLoss.MayRestart(await InspectAsync(lost.Record, stopping), areSilosFenced: true))
                await RestartAsync(shard, lost);
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            // Each storage provider has its own exception types.
            LogFailed(failure, shard);
        }
    }

    /// <summary>Returns the record of a shard that can never be taken over, or null.</summary>
    private async Task<StoredRecord?> FindLostAsync(int shard)
    {
        if (Renewals == 0)
            return await polls.DecideAsync(shard) is ({ IsLost: true }, { } lost) ? lost : null;
        return await polls.DecideLossAsync(shard) is ({ Obstacle: null }, var stored) ? stored : null;
    }

    private async Task<HolderState[]> InspectAsync(ShardRecord record, CancellationToken stopping)
    {
        MembershipTableData members = await table.ReadAllAsync(stopping).WaitAsync(StoreAttempt.TimeMax, stopping);
        return await Task.WhenAll(record.InSync.Select(async copy =>
        {
            // An active silo has been polled, and has no such copy. A renewal can leave an outdated record that names one.
            SiloAddress silo = SiloAddress.FromParsableString(copy.Silo);
            bool isPolled = members.TryGet(silo)?.Item1.Status == SiloStatus.Active;
            if (isPolled || HasExited(silo, members) || await ClosedPorts.IsVacantAsync(silo.Endpoint, stopping))
                return HolderState.Gone;
            return await connector.RespondsAsync(copy.Silo, stopping) ? HolderState.Responding : HolderState.Unreachable;
        }));
    }

    private async Task RestartAsync(int shard, StoredRecord lost)
    {
        (LossPlan plan, StoredRecord stored) = await polls.DecideLossAsync(shard);
        if (plan.Obstacle is not null || stored.ETag != lost.ETag || (plan.Best is not null && !settings.Current.IsMemoryCache))
            return;
        bool isRecordLost = stored.ETag is null || plan.VersionSeen > stored.Record.Version;
        PolledCopy? kept = isRecordLost ? plan.Best : null;
        if (Renewals > 0)
        {
            long seen = stored.ETag is null ? kept?.EpochSeen ?? 0 : plan.Epoch;
            long clock = kept is null ? CacheOrigin.At(time.GetUtcNow()).Epoch : 0;
            plan = plan with { Epoch = CacheRecovery.EpochAfterLoss(seen, clock, Renewals) };
        }

        if (kept is { } survivor ? !await TryWriteAsync(plan, stored, survivor.Name) : !await TryRestartEmptyAsync(plan, stored))
            return;
        string outcome = kept is null ? "restarts empty" : "continues with its best remaining copy";
        events.Add(EventKind.LossAccepted, EventSeverity.Warning, shard, plan.Epoch, $"its silos are lost: the cache {outcome}");
        LogRestarted(shard, outcome);
        supervisor.Wake(shard);
    }

    /// <summary>The empty copy replaces an outdated one on this silo only after the record names it.</summary>
    private async Task<bool> TryRestartEmptyAsync(LossPlan plan, StoredRecord stored)
    {
        ShardCopy empty = host.MakeCopy(stored.Record.Shard, Guid.NewGuid());
        empty.State = CopyState.Complete;
        empty.Observe(plan.Epoch - 1, 0);
        if (!await TryWriteAsync(plan, stored, empty.Name))
        {
            empty.Dispose();
            return false;
        }

        takeover.PutInPlace(stored.Record.Shard, empty);
        return true;
    }

    private async Task<bool> TryWriteAsync(LossPlan plan, StoredRecord stored, CopyName copy) =>
        (await records.WriteAsync(plan.Next(stored.Record, copy, Guid.NewGuid(), Guid.NewGuid()), stored.ETag, Stopping)).Written;

    [LoggerMessage(EventId = 2880, Level = LogLevel.Information,
        Message = "Shard {Shard} of the cache {Outcome}, because its silos are lost")]
    private partial void LogRestarted(int shard, string outcome);

    [LoggerMessage(EventId = 2881, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to check whether it is lost; retrying")]
    private partial void LogFailed(Exception failure, int shard);
}
