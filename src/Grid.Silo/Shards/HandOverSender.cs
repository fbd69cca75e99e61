using Grid.Client.Contracts;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Shards;

/// <summary>Tells the other silos about a handover of one of this silo's primaries, before the seal and after the surrender.</summary>
/// <remarks>Thread-safe. Every message only saves time: a receiver that gets none reads the record and polls the copies.</remarks>
internal sealed partial class HandOverSender(
    CopyHost host,
    IGridSiloServiceClient silos,
    IGrainFactory grains,
    SiloMembership membership,
    ShardPolls polls,
    PrimaryHints hints,
    ShardSupervisor supervisor,
    ILogger<HandOverSender> logger)
{
    /// <summary>How long a receiver has to respond before the shard is sealed. A slower receiver would also be slow to take over.</summary>
    private static readonly TimeSpan ReceiverTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The preparation also reads the metadata store, and the first one compiles code.</summary>
    private static readonly TimeSpan PreparationTime = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Checks and prepares a receiver while the shard is still serving. A replica that was in sync a moment ago may be on a silo that has
    /// just joined or is about to stop.
    /// </summary>
    /// <returns>The reason not to hand the shard over, or null.</returns>
    public async Task<string?> PrepareAsync(int shard, string silo)
    {
        if (!membership.Current.Active.Contains(silo))
            return $"silo {silo} is not active";

        // The check has the shorter timeout, so a paused receiver holds up the other handovers only for that.
        if (await CheckAsync(shard, silo) is { } problem)
            return problem;
        bool isReady = await NotifyAsync(shard, silo, there => there.PrepareTakeoverAsync(shard), PreparationTime);
        return isReady ? null : await CheckAsync(shard, silo);
    }

    /// <summary>Records a surrender for later polls, and triggers the takeover. Call this in the primary's step, before its links end.</summary>
    public void OnSurrendered(HostedCopy hosted, ShardPrimary primary, CopyName receiver)
    {
        hosted.Surrendered = new SurrenderedReign(primary.Epoch, receiver);
        hints.Note(hosted.Shard, receiver.Silo);

        // The receiver asks the members of the in-sync set to follow. The others would notice only after their timeout.
        (string Silo, long Attach)[] outsiders =
        [
            .. primary.Links.Where(link => !primary.Record.Names(link.Copy)).Select(static link => (link.Silo, link.Attach)),
        ];
        long epoch = primary.Epoch;
        _ = Task.Run(async () =>
        {
            await StartTakeoverAsync(hosted.Shard, receiver.Silo);
            await Task.WhenAll(outsiders.Select(link => RedirectAsync(hosted.Shard, epoch, link.Silo, link.Attach, receiver.Silo)));
        });
    }

    private async Task<string?> CheckAsync(int shard, string silo)
    {
        if (await polls.AskAsync(shard, silo, ReceiverTime) is not { } answer)
            return $"silo {silo} did not respond within {ReceiverTime.TotalMilliseconds} ms; shard {shard} was not moved";
        return answer.Exists && answer.State == (int)CopyState.Complete ? null : $"silo {silo} has no complete copy of shard {shard}";
    }

    /// <summary>The report needs the copy's lock, and so follows the end of the term.</summary>
    private async Task StartTakeoverAsync(int shard, string silo)
    {
        CopyPoll report = CopyReports.Poll(host, shard);
        if (!await NotifyAsync(shard, silo, there => there.TakeOverAsync(shard, report), ReceiverTime))
            supervisor.Wake(shard);
    }

    private async Task<bool> NotifyAsync(int shard, string silo, Func<Services.IGridSiloService, ValueTask> notify, TimeSpan timeout) =>
        await silos.NotifyAllAsync([silo], notify, timeout, (_, reason) => LogNotNotified(shard, silo, reason)) is [];

    private async Task RedirectAsync(int shard, long epoch, string silo, long attach, string receiver)
    {
        try
        {
            await grains.GetGrain<IReplicaGrain>(SiloBoundKey.ForReplica(shard, silo)).FollowAsync(epoch, attach, receiver);
        }
        catch (Exception failure) when (failure is OrleansException or TimeoutException)
        {
            LogNotNotified(shard, silo, failure.Message);
        }
    }

    [LoggerMessage(EventId = 2899, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to notify silo {Silo} of the handover: {Reason}")]
    private partial void LogNotNotified(int shard, string silo, string reason);
}
