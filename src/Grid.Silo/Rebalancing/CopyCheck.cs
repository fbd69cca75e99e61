using Grid.Client.Contracts;
using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Node.Time;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Periodically reconciles this silo's copies with the shard records. A primary that the record no longer names finds out. An orphaned copy
/// attaches to the shard's primary, which alone decides whether it follows or is deleted.
/// </summary>
internal sealed partial class CopyCheck(
    CopyHost host,
    ShardRecordStore records,
    SiloMembership membership,
    IGrainFactory grains,
    AwaitedSilos awaited,
    CopyDisk disk,
    IServiceProvider services,
    TimeProvider time,
    ILogger<CopyCheck> logger) : SiloLoop
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan MembershipTime = TimeSpan.FromSeconds(1);

    /// <summary>Without a membership change, the records are read once in this many checks.</summary>
    private const int RecordPeriods = 10;

    private HashSet<HostedCopy> _idle = [];
    private MembershipVersion _membershipSeen;
    private int _polls;

    /// <inheritdoc/>
    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stopping)
    {
        // Offer restored copies immediately, because their primaries are waiting for them instead of creating new ones.
        HostedCopy[] restored = [.. host.All.Where(static copy => copy.Copy.RestoredFrom is not null)];
        if (restored.Length > 0)
            awaited.ExpectOthers(await ReadMembershipAsync(stopping), disk.LastHere);
        await Parallel.ForEachAsync(restored.Where(static copy => copy is { Primary: null, Replica: null }), stopping, OfferAsync);
        using PeriodicTimer timer = new(Period, AlignedTime.Of(time));
        while (await timer.WaitForNextTickAsync(stopping))
            await InspectAsync(stopping);
    }

    /// <returns>The table, or null if it cannot be read in time. The copies must not wait for it.</returns>
    private async Task<MembershipTableData?> ReadMembershipAsync(CancellationToken stopping)
    {
        try
        {
            return services.GetService<IMembershipTable>() is { } table
                ? await table.ReadAllAsync(stopping).WaitAsync(MembershipTime, time, stopping)
                : null;
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            LogMembershipNotRead(failure);
            return null;
        }
    }

    private async Task InspectAsync(CancellationToken stopping)
    {
        MembershipVersion version = membership.Current.Version;
        bool isChanged = version != _membershipSeen;
        if (isChanged || ++_polls % RecordPeriods == 0)
        {
            _membershipSeen = version;
            foreach (HostedCopy hosted in host.All.Where(copy => copy.Primary is { IsDown: false } && (isChanged || !IsConfirmed(copy))))
                await CheckPrimaryAsync(hosted);
        }

        // Require two consecutive checks, because a copy has no owner for a moment during a takeover.
        HostedCopy[] idle = [.. host.All.Where(static copy => copy.Primary is null && copy.Replica is null)];
        foreach (HostedCopy hosted in idle.Where(_idle.Contains))
            await OfferAsync(hosted, stopping);
        _idle = [.. idle];
    }

    /// <summary>Returns whether a primary's replicas still grant its lease, which they would not do after a takeover.</summary>
    private bool IsConfirmed(HostedCopy hosted) =>
        hosted.Primary is { Record.InSync.Length: > 1 } && time.NowMs < hosted.Copy.FreshUntilMs;

    private async Task CheckPrimaryAsync(HostedCopy hosted)
    {
        try
        {
            if (await records.ReadAsync(hosted.Shard) is { } stored)
                hosted.Use(copy =>
                {
                    copy.Observe(stored.Record.Epoch, stored.Record.Version);
                    return true;
                });
        }
        catch (Exception failure)
        {
            LogNotRead(failure, hosted.Shard);
        }
    }

    private async ValueTask OfferAsync(HostedCopy hosted, CancellationToken stopping)
    {
        LogOffers(hosted.Shard);
        try
        {
            await grains.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(hosted.Shard, host.Silo)).FollowAsync(hosted.Use(static copy => copy.EpochSeen), endedAttach: 0);
        }
        catch (Exception failure) when (!stopping.IsCancellationRequested)
        {
            LogNotOffered(failure, hosted.Shard);
        }
    }

    [LoggerMessage(EventId = 2501, Level = LogLevel.Debug,
        Message = "Failed to read the membership table; temporarily expecting all former silos to return")]
    private partial void LogMembershipNotRead(Exception failure);

    [LoggerMessage(EventId = 2502, Level = LogLevel.Debug, Message = "Shard {Shard}: orphaned copy: asking the primary whether to keep it")]
    private partial void LogOffers(int shard);

    [LoggerMessage(EventId = 2503, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to offer the copy to the primary; retrying")]
    private partial void LogNotOffered(Exception failure, int shard);

    [LoggerMessage(EventId = 2504, Level = LogLevel.Debug,
        Message = "Shard {Shard}: failed to read the shard record; it will be checked later")]
    private partial void LogNotRead(Exception failure, int shard);
}
