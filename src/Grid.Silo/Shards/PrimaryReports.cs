using System.Collections.Immutable;
using Grid.Client.Contracts.Operator;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Disks;
using Grid.Silo.Events;
using Grid.Silo.Grains;
using Grid.Silo.Membership;
using Grid.Silo.Resources;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Shards;

/// <summary>Reports the activity of this silo's primaries to the log, the metrics and the event log.</summary>
/// <remarks>Thread-safe. Uses the grain's log category.</remarks>
internal sealed partial class PrimaryReports(
    ReplicationInstruments instruments,
    TakeoverInstruments takeovers,
    EventRing events,
    GridSettings settings,
    ILogger<ShardGrain> logger,
    SiloMembership? membership = null,
    SiloConditions? conditions = null,
    LastRun? lastRun = null)
{
    /// <summary>A replica that still needs its snapshot makes it fail again within this time.</summary>
    private static readonly TimeSpan SnapshotFailureTime = TimeSpan.FromMinutes(1);

    /// <summary>Reports a primary's event. The primary is null before its term starts.</summary>
    public void Note(PrimaryEvent what, int shard, ShardPrimary? primary, string silo, string details)
    {
        long epoch = primary?.Epoch ?? 0;
        ImmutableArray<CopyName> inSync = primary?.Record.InSync ?? [];
        instruments.Count(what);
        if (what == PrimaryEvent.ReignBegan && Capacity.OfEpochs(epoch) is { IsNearlyFull: true } epochs)
            LogFewEpochs(shard, epoch, epochs.Limit, epochs.Resource.Remedy);
        if (what == PrimaryEvent.ReignBegan)
            LogBecamePrimary(shard, epoch, details);
        else if (what is PrimaryEvent.SnapshotGivenUp)
            LogSnapshotAborted(shard, details);
        else if (what is PrimaryEvent.SyncFailed)
            LogSyncFailed(shard, silo, details);
        else if (what is PrimaryEvent.CannotKeepUp)
            LogCannotKeepUp(shard, silo, details);
        else if (what is PrimaryEvent.CacheHolderBarred)
            OnHolderBarred(shard, silo, details);
        else
            LogEvent(shard, epoch, what, silo, details);
        string reported = what == PrimaryEvent.InSyncChanged ? $"in sync: {string.Join(", ", inSync.Select(static copy => copy.Silo))}" : details;

        // A silo that has always been alone has lost no replica. The cluster's status reports its missing copies once.
        bool isAlone = membership?.Current.Members.Count == 1;
        events.Note(what, shard, epoch, silo, reported, isUnderReplicated: !isAlone && inSync.Length <= settings.Current.Replicas);
    }

    /// <summary>Counts a complete copy that needs a full sync because the backlog no longer covers its offset.</summary>
    public void OnBacklogMiss() => instruments.CountBacklogMiss();

    public void OnMutationsSent(long rawBytes, long wireBytes, bool isCrossZone) =>
        instruments.CountMutationBytes(rawBytes, wireBytes, isCrossZone);

    /// <summary>Counts an ended link.</summary>
    public void OnLinkEnded(LinkEndReason reason) => instruments.Count(reason);

    /// <summary>Counts a started snapshot.</summary>
    public void OnSnapshotBegins(SnapshotPlan plan) => instruments.CountRound(plan);

    /// <summary>Reports a snapshot that failed before or during its transfer.</summary>
    public void OnSnapshotFailed(int shard, long epoch, long snapshot, Exception failure)
    {
        LogSnapshotFailed(failure, shard, snapshot);
        events.Add(EventKind.SyncFailed, EventSeverity.Error, shard, epoch, $"a snapshot failed: {failure.Message}");
        bool isFileError = failure is IOException or UnauthorizedAccessException;
        if (conditions is null || !isFileError || settings.Current.SyncTransport != SyncTransport.Disk)
            return;
        string problem = $"Silo {conditions.SiloName} cannot write a snapshot, so its syncs fail: {failure.Message.TrimEnd('.')}.";
        conditions.Raise(Condition.SnapshotFailing, subject: "", problem, SnapshotFailureTime);
    }

    /// <summary>Reports a completed takeover.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="plan">The takeover plan.</param>
    /// <param name="startedAt">The timestamp at which the activation started the takeover.</param>
    public void OnTakenOver(int shard, TakeoverPlan plan, long startedAt)
    {
        if (plan.BeginsAnew)
        {
            events.Add(EventKind.Failover, EventSeverity.Warning, shard, plan.Epoch, $"the shard was recreated: {plan.Reason}");
            return;
        }

        if (plan is { IsFromDisk: true, Survivor: null })
            lastRun?.OnRecoveredFromDisk();
        takeovers.OnTermBegan(plan, startedAt);
        events.NoteTakeover(plan, shard, startedAt);
    }

    /// <summary>Reports a failed takeover, which will be retried.</summary>
    public void OnTakeoverFailed(int shard, Exception failure)
    {
        LogTakeoverFailed(failure, shard);
        events.Add(EventKind.Failure, EventSeverity.Error, shard, 0, $"the shard cannot be taken over: {failure.Message}");
    }

    /// <summary>Reports the end of a handover that started at the given timestamp. The term ends only if the primary surrendered.</summary>
    public void OnHandOver(int shard, long epoch, CopyName receiver, bool surrendered, string details, long since)
    {
        takeovers.OnHandOver(surrendered, since);
        if (!surrendered)
            events.Add(EventKind.HandOver, EventSeverity.Warning, shard, epoch, $"the handover failed, and the primary is unchanged: {details}", receiver.Silo);
        LogHandOver(shard, epoch, receiver, surrendered, details);
    }

    /// <summary>Reports an exception in a primary, which must step down because its state may be inconsistent.</summary>
    public void OnInternalError(int shard, long epoch, Exception internalError)
    {
        LogInternalError(internalError, shard, epoch);
        events.Add(EventKind.Failure, EventSeverity.Error, shard, epoch, $"the primary is stepping down after an internal error: {internalError.Message}");
    }

    private void OnHolderBarred(int shard, string holder, string details)
    {
        instruments.CountBarredHolder(holder);
        LogHolderBarred(shard, holder, details);
    }

    [LoggerMessage(EventId = 2839, Level = LogLevel.Warning, Message = "Shard {Shard}: {Holder} did not drop a cached key in time: {Details}")]
    private partial void LogHolderBarred(int shard, string holder, string details);

    [LoggerMessage(EventId = 2803, Level = LogLevel.Debug, Message = "Shard {Shard}: stepped down in epoch {Epoch}: {Reason}")]
    public partial void LogSteppedDown(int shard, long epoch, string reason);

    [LoggerMessage(EventId = 2804, Level = LogLevel.Debug, Message = "Shard {Shard}: forwarding calls to silo {Silo}: {Reason}")]
    public partial void LogMovesOn(int shard, string silo, string reason);

    [LoggerMessage(EventId = 2805, Level = LogLevel.Error, Message = "Shard {Shard} cannot be taken over")]
    public partial void LogTakeoverFailed(Exception failure, int shard);

    [LoggerMessage(EventId = 2806, Level = LogLevel.Warning,
        Message = "Shard {Shard}: failed to verify the shard record in the store; retrying")]
    public partial void LogRecordNotSeen(Exception failure, int shard);

    [LoggerMessage(EventId = 2807, Level = LogLevel.Debug, Message = "Shard {Shard}: failed to reach the replica on {Silo}; retrying")]
    public partial void LogReplicaNotStarted(Exception failure, int shard, string silo);

    [LoggerMessage(EventId = 2808, Level = LogLevel.Debug,
        Message = "Shard {Shard}: epoch {Epoch}: snapshot {Snapshot:x} taken: {Entries} entries, {RawBytes} bytes, {WireBytes} on the wire, sent to {Members} members")]
    public partial void LogSnapshotTaken(int shard, long epoch, long snapshot, long entries, long rawBytes, long wireBytes, int members);

    [LoggerMessage(EventId = 2809, Level = LogLevel.Debug, Message = "Shard {Shard}: snapshot {Snapshot:x} was cancelled")]
    public partial void LogSnapshotCancelled(int shard, long snapshot);

    [LoggerMessage(EventId = 2810, Level = LogLevel.Error, Message = "Shard {Shard}: snapshot {Snapshot:x} failed")]
    public partial void LogSnapshotFailed(Exception failure, int shard, long snapshot);

    [LoggerMessage(EventId = 2830, Level = LogLevel.Warning,
        Message = "Shard {Shard}: a snapshot exceeded Grid:SnapshotKeptBytesMax and was aborted: {Cause}")]
    private partial void LogSnapshotAborted(int shard, string cause);

    [LoggerMessage(EventId = 2831, Level = LogLevel.Error,
        Message = "Shard {Shard}: the replica on {Silo} cannot sync: {Cause}. Reduce the writes, or raise Grid:SyncPinBytesMax")]
    private partial void LogCannotKeepUp(int shard, string silo, string cause);

    [LoggerMessage(EventId = 2832, Level = LogLevel.Warning, Message = "Shard {Shard}: failed to sync the replica on {Silo}: {Cause}")]
    private partial void LogSyncFailed(int shard, string silo, string cause);

    [LoggerMessage(EventId = 2870, Level = LogLevel.Warning, Message = "Shard {Shard} has used {Epoch} of {Limit} epochs. {Remedy}")]
    private partial void LogFewEpochs(int shard, long epoch, long limit, string remedy);

    [LoggerMessage(EventId = 2811, Level = LogLevel.Debug, Message = "Became primary of shard {Shard} in epoch {Epoch}: {Details}")]
    private partial void LogBecamePrimary(int shard, long epoch, string details);

    [LoggerMessage(EventId = 2812, Level = LogLevel.Debug, Message = "Shard {Shard}: epoch {Epoch}: {What} ({Silo}): {Details}")]
    private partial void LogEvent(int shard, long epoch, PrimaryEvent what, string silo, string details);

    [LoggerMessage(EventId = 2813, Level = LogLevel.Debug,
        Message = "Shard {Shard}: epoch {Epoch}: handover to {Receiver}, surrendered: {Surrendered}: {Details}")]
    private partial void LogHandOver(int shard, long epoch, CopyName receiver, bool surrendered, string details);

    [LoggerMessage(EventId = 2814, Level = LogLevel.Critical,
        Message = "Shard {Shard}: internal error in the primary of epoch {Epoch}; stepping down")]
    private partial void LogInternalError(Exception internalError, int shard, long epoch);
}
