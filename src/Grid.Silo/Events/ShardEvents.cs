using System.Diagnostics;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Node.Telemetry;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Replication.Takeover;

namespace Grid.Silo.Events;

/// <summary>Maps replication events to operator events and their severities.</summary>
internal static class ShardEvents
{
    /// <summary>Records a primary's event.</summary>
    /// <param name="events">The event log.</param>
    /// <param name="what">The event.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="epoch">The epoch.</param>
    /// <param name="silo">The silo that the event concerns.</param>
    /// <param name="details">A description.</param>
    /// <param name="isUnderReplicated">Whether the shard has fewer in-sync copies than its target.</param>
    public static void Note(this EventRing events, PrimaryEvent what, int shard, long epoch, string silo, string details, bool isUnderReplicated)
    {
        (EventKind Kind, EventSeverity Severity, string Text)? reported = what switch
        {
            PrimaryEvent.PartialResync => (EventKind.SyncEnded, EventSeverity.Info, $"partial sync: {details}"),
            PrimaryEvent.WindowClosed => (EventKind.SyncBegan, EventSeverity.Info, $"full sync: {details}"),
            PrimaryEvent.DeltaBegan => (EventKind.SyncBegan, EventSeverity.Info, $"delta sync: {details}"),
            PrimaryEvent.HandedOff => (EventKind.SyncEnded, EventSeverity.Info, $"handoff from the command stream to the shared link {details}"),
            PrimaryEvent.LinkEnded => (EventKind.LinkEnded, EventSeverity.Info, details),
            PrimaryEvent.InSyncChanged => (EventKind.InSyncChanged, isUnderReplicated ? EventSeverity.Warning : EventSeverity.Info, details),
            PrimaryEvent.SnapshotGivenUp => (EventKind.SyncFailed, EventSeverity.Warning, $"a snapshot was aborted: {details}"),
            PrimaryEvent.SnapshotSuspect => (EventKind.Damage, EventSeverity.Error, $"a saved snapshot was withdrawn: {details}"),
            PrimaryEvent.PinOverrun => (EventKind.SyncFailed, EventSeverity.Warning, details),
            PrimaryEvent.CannotKeepUp => (EventKind.SyncFailed, EventSeverity.Error, $"the replica cannot keep up: {details}"),
            _ => null,
        };
        if (reported is { } happened)
            events.Add(happened.Kind, happened.Severity, shard, epoch, happened.Text, silo);
    }

    /// <summary>Records a replica's event.</summary>
    /// <param name="events">The event log.</param>
    /// <param name="what">The event.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="details">A description.</param>
    /// <param name="loadSince">The timestamp when the load started, or 0 if there is none.</param>
    public static void Note(this EventRing events, ReplicaEvent what, int shard, string details, long loadSince)
    {
        (EventKind Kind, EventSeverity Severity, string Text)? reported = what switch
        {
            ReplicaEvent.LoadEnded => (EventKind.SyncEnded, EventSeverity.Info, $"full sync done{After(loadSince)}: {details}"),
            ReplicaEvent.DeltaEnded => (EventKind.SyncEnded, EventSeverity.Info, $"delta sync done{After(loadSince)}: {details}"),
            ReplicaEvent.DeltaDropped => (EventKind.SyncFailed, EventSeverity.Info, $"a delta sync was interrupted{After(loadSince)}: {details}"),
            ReplicaEvent.DeltaDeclined => (EventKind.SyncFailed, EventSeverity.Info, $"requesting a full sync instead of a delta sync: {details}"),
            ReplicaEvent.DeltaFailed => (EventKind.Damage, EventSeverity.Error, $"a delta sync failed; requesting a full sync: {details}"),
            ReplicaEvent.LoadDropped => (EventKind.SyncFailed, EventSeverity.Info, $"a load was dropped{After(loadSince)}: {details}"),
            ReplicaEvent.LoadTruncated or ReplicaEvent.LoadStalled or ReplicaEvent.LoadOverrun => (EventKind.SyncFailed, EventSeverity.Warning, $"a load ended early{After(loadSince)}: {details}"),
            ReplicaEvent.LoadDamaged or ReplicaEvent.LoadCorrupt or ReplicaEvent.LoadIncompatible or ReplicaEvent.LoadOverLimit => (EventKind.Damage, EventSeverity.Error, $"a snapshot could not be loaded{After(loadSince)}: {details}"),
            ReplicaEvent.CommandDamaged or ReplicaEvent.CommandsCorrupt or ReplicaEvent.CommandsIncompatible or ReplicaEvent.CommandsTruncated or ReplicaEvent.CommandsOverLimit => (EventKind.Damage, EventSeverity.Error, $"mutations could not be applied: {details}"),
            ReplicaEvent.Faulted => (EventKind.Damage, EventSeverity.Error, $"three corrupt payloads in a row; requesting uncompressed payloads: {details}"),
            ReplicaEvent.FaultEnded => (EventKind.Damage, EventSeverity.Info, $"requesting compressed payloads again: {details}"),
            ReplicaEvent.Gap => (EventKind.LinkEnded, EventSeverity.Warning, $"mutations are missing: {details}"),
            ReplicaEvent.TailCut => (EventKind.Damage, EventSeverity.Warning, $"an uncommitted tail was truncated: {details}"),
            _ => null,
        };
        if (reported is { } happened)
            events.Add(happened.Kind, happened.Severity, shard, 0, happened.Text);
    }

    /// <summary>Records the start of a primary's term.</summary>
    public static void NoteTakeover(this EventRing events, TakeoverPlan plan, int shard, long startedAt)
    {
        if (plan.Verdict == TakeoverVerdict.Create)
            return;
        bool isPlanned = TakeoverInstruments.KindOf(plan) == "hand_over";
        events.Add(
            isPlanned ? EventKind.HandOver : EventKind.Failover,
            isPlanned ? EventSeverity.Info : EventSeverity.Warning,
            shard,
            plan.Epoch,
            $"this silo became the primary{After(startedAt)}: {plan.Reason}");
    }

    private static string After(long since) => since == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $" after {Stopwatch.GetElapsedTime(since).TotalMilliseconds:N0} ms");
}
