using System.Diagnostics.Metrics;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Transport.Telemetry;

namespace Grid.Node.Telemetry;

/// <summary>Publishes the events of this silo's primaries and replicas as metrics on the "Grid" meter.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ReplicationInstruments
{
    private readonly Counter<long> _attaches;
    private readonly Counter<long> _syncs;
    private readonly Counter<long> _errors;
    private readonly Counter<long> _tailCuts;
    private readonly Counter<long> _refused;
    private readonly Counter<long> _rounds;
    private readonly Histogram<int> _cohort;
    private readonly Counter<long> _overruns;
    private readonly Counter<long> _laggards;
    private readonly Counter<long> _barredHolders;
    private readonly Counter<long> _abandoned;
    private readonly Counter<long> _joined;
    private readonly Counter<long> _faulted;
    private readonly Counter<long> _linksEnded;
    private readonly Counter<long> _inSyncChanges;
    private readonly Counter<long> _becamePrimary;
    private readonly Counter<long> _rawBytes;
    private readonly Counter<long> _wireBytes;
    private long _calls;
    private long _direct;
    private long _items;
    private long _io;

    public ReplicationInstruments(IMeterFactory meters)
    {
        Meter meter = meters.Create(TelemetryNames.Meter);
        _attaches = meter.CreateCounter<long>("grid.replication.attaches", "{attach}", "Attaches that replicas sent.");
        _syncs = meter.CreateCounter<long>("grid.replication.syncs", "{sync}", "Syncs that ended at a replica, by kind and outcome.");
        _errors = meter.CreateCounter<long>("grid.replication.errors", "{error}", "Errors that ended a link or a load on a replica, by type.");
        _tailCuts = meter.CreateCounter<long>("grid.replication.tail_cuts", "{cut}", "Uncommitted tails that were truncated.");
        _refused = meter.CreateCounter<long>("grid.replication.partial_refusals", "{attach}", "Attaches of complete copies that needed a full sync because the backlog no longer covered their offset.");
        _rounds = meter.CreateCounter<long>("grid.replication.rounds", "{snapshot}", "Snapshots that a primary started for a cohort, by codec and reason.");
        _cohort = meter.CreateHistogram("grid.replication.cohort.size", "{replica}", "Members of a cohort at the start of its snapshot.", tags: null, GridBuckets.Cohort);
        _overruns = meter.CreateCounter<long>("grid.replication.pin_overruns", "{link}", "Links that pinned more of the log than their budget.");
        _barredHolders = meter.CreateCounter<long>(
            "grid.cache.bars", "{holder}", "Holders of cache leases that were barred from a shard because writes waited for them.");
        _laggards = meter.CreateCounter<long>("grid.replication.laggards", "{replica}", "Replicas that cannot keep up and exceeded the largest pin budget.");
        _abandoned = meter.CreateCounter<long>("grid.replication.rounds.given_up", "{snapshot}", "Snapshots aborted because they retained too much memory.");
        _joined = meter.CreateCounter<long>("grid.replication.rounds.joined", "{replica}", "Replicas that joined an existing snapshot on disk.");
        _faulted = meter.CreateCounter<long>("grid.replication.faulted", "{replica}", "Replicas that received three corrupt payloads in a row and requested uncompressed ones.");
        _linksEnded = meter.CreateCounter<long>("grid.replication.links.ended", "{link}", "Links that a primary ended, by reason.");
        _inSyncChanges = meter.CreateCounter<long>("grid.replication.in_sync_changes", "{change}", "Changes of in-sync sets.");
        _becamePrimary = meter.CreateCounter<long>("grid.replication.reigns", "{reign}", "Times that a copy on this silo became primary.");
        _rawBytes = meter.CreateCounter<long>("grid.replication.raw.io", "By", "Size of the mutations sent, before compression.");
        _wireBytes = meter.CreateCounter<long>("grid.replication.wire.io", "By", "Size of the mutations as sent to replicas.");
        meter.CreateObservableCounter("grid.replication.calls", () => Volatile.Read(ref _calls), "{call}",
            "Answered replication calls to other silos.");
        meter.CreateObservableCounter("grid.replication.direct", () => Volatile.Read(ref _direct), "{call}",
            "Replication calls sent on a direct connection rather than as grain calls.");
        meter.CreateObservableCounter("grid.replication.items", () => Volatile.Read(ref _items), "{item}",
            "Items in replication calls.");
        meter.CreateObservableCounter("grid.replication.io", () => Volatile.Read(ref _io), "By",
            "Size of the items in replication calls.");
    }

    /// <summary>Initializes the failure series to 0, because an increase cannot be detected in a series that starts at 1.</summary>
    public void Begin()
    {
        foreach (string kind in new[] { "full", "partial", "delta" })
        {
            foreach (string outcome in new[] { "completed", "failed", "dropped" })
                _syncs.Add(0, Tag(GridAttributes.SyncKind, kind), Tag(GridAttributes.SyncOutcome, outcome));
        }

        foreach (string error in new[] { "gap", "checksum", "corrupt", "truncated", "incompatible", "over_limit", "stalled" })
            _errors.Add(0, Tag(GridAttributes.ErrorType, error));
        foreach (LinkEndReason reason in Enum.GetValues<LinkEndReason>())
            _linksEnded.Add(0, Tag(GridAttributes.ErrorType, NameOf(reason)));
        foreach (Counter<long> counter in new[] { _attaches, _tailCuts, _refused, _overruns, _laggards, _abandoned, _joined, _faulted, _inSyncChanges, _becamePrimary })
            counter.Add(0);
        CountMutationBytes(0, 0, isCrossZone: false);
    }

    /// <summary>Counts an answered replication call.</summary>
    public void CountCall(int items, long bytes)
    {
        Interlocked.Increment(ref _calls);
        Interlocked.Add(ref _items, items);
        Interlocked.Add(ref _io, bytes);
    }

    /// <inheritdoc cref="IPrimaryOutput.CountMutationBytes"/>
    public void CountMutationBytes(long rawBytes, long wireBytes, bool isCrossZone)
    {
        KeyValuePair<string, object?> zone = Tag("grid.replica.zone", isCrossZone ? "other" : "same");
        _rawBytes.Add(rawBytes, zone);
        _wireBytes.Add(wireBytes, zone);
    }

    /// <summary>Counts a call on a direct connection.</summary>
    public void CountDirect() => Interlocked.Increment(ref _direct);

    /// <summary>Counts a replica's event.</summary>
    public void Count(ReplicaEvent what)
    {
        switch (what)
        {
            case ReplicaEvent.Attaching:
                _attaches.Add(1);
                break;
            case ReplicaEvent.PartialResync:
                Sync("partial", "completed");
                break;
            case ReplicaEvent.LoadEnded:
                Sync("full", "completed");
                break;
            case ReplicaEvent.LoadDropped:
                Sync("full", "dropped");
                break;
            case { } failed when failed.IsFailedLoad():
                Sync("full", "failed");
                _errors.Add(1, Tag(GridAttributes.ErrorType, ErrorOf(what)));
                break;
            case ReplicaEvent.Gap or ReplicaEvent.CommandDamaged or ReplicaEvent.CommandsCorrupt or ReplicaEvent.CommandsIncompatible or ReplicaEvent.CommandsTruncated or ReplicaEvent.CommandsOverLimit:
                _errors.Add(1, Tag(GridAttributes.ErrorType, ErrorOf(what)));
                break;
            case ReplicaEvent.Faulted:
                _faulted.Add(1);
                break;
            case ReplicaEvent.TailCut:
                _tailCuts.Add(1);
                break;
            case { } when DeltaOutcomeOf(what) is { } outcome:
                Sync("delta", outcome);
                break;
        }
    }

    /// <summary>Returns the outcome of the delta sync that an event ends, or null for any other event.</summary>
    public static string? DeltaOutcomeOf(ReplicaEvent what) => what switch
    {
        ReplicaEvent.DeltaEnded => "completed",
        ReplicaEvent.DeltaFailed => "failed",
        ReplicaEvent.DeltaDropped or ReplicaEvent.DeltaDeclined => "dropped",
        _ => null,
    };

    public void CountBarredHolder(string holder) => _barredHolders.Add(1, GridAttributes.Tag(GridAttributes.CacheHolder, holder));

    /// <summary>Counts a primary's event.</summary>
    public void Count(PrimaryEvent what)
    {
        switch (what)
        {
            case PrimaryEvent.ReignBegan:
                _becamePrimary.Add(1);
                break;
            case PrimaryEvent.InSyncChanged:
                _inSyncChanges.Add(1);
                break;
            case PrimaryEvent.SnapshotGivenUp:
                _abandoned.Add(1);
                break;
            case PrimaryEvent.PinOverrun:
                _overruns.Add(1);
                break;
            case PrimaryEvent.CannotKeepUp:
                _laggards.Add(1);
                break;
            case PrimaryEvent.SnapshotJoined:
                _joined.Add(1);
                break;
        }
    }

    /// <summary>
    /// Counts a complete copy that needs a full sync because the backlog no longer covers its offset. Empty and new copies are not counted,
    /// because they need one anyway.
    /// </summary>
    public void CountBacklogMiss() => _refused.Add(1);

    /// <summary>Counts a link that a primary ended.</summary>
    public void Count(LinkEndReason reason) => _linksEnded.Add(1, Tag(GridAttributes.ErrorType, NameOf(reason)));

    /// <summary>Counts a snapshot started for a cohort.</summary>
    public void CountRound(SnapshotPlan plan)
    {
        _rounds.Add(1, Tag(GridAttributes.Codec, plan.Announcement.CodecName), Tag(GridAttributes.CodecReason, NameOf(plan.Reason)));
        _cohort.Record(plan.Members.Count);
    }

    private static string NameOf(LinkEndReason reason) => reason switch
    {
        LinkEndReason.Reattached => "reattached",
        LinkEndReason.Silent => "silent",
        LinkEndReason.SiloDead => "silo_dead",
        LinkEndReason.StreamFailed => "stream_failed",
        LinkEndReason.Surplus => "surplus",
        LinkEndReason.Overrun => "overrun",
        LinkEndReason.SnapshotLost => "snapshot_lost",
        LinkEndReason.SettingsChanged => "settings_changed",
        LinkEndReason.Misbehaved => "misbehaved",
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, "The reason has no metric name."),
    };

    /// <summary>Returns the metric value for the reason behind a snapshot's codec.</summary>
    public static string NameOf(CodecReason reason) => reason switch
    {
        CodecReason.EveryMemberDecodes => "every_member_decodes",
        CodecReason.CompressionOff => "compression_off",
        _ => "member_cannot_decode",
    };

    private void Sync(string kind, string outcome) => _syncs.Add(1, Tag(GridAttributes.SyncKind, kind), Tag(GridAttributes.SyncOutcome, outcome));

    private static string ErrorOf(ReplicaEvent what) => what switch
    {
        ReplicaEvent.Gap => "gap",
        ReplicaEvent.CommandDamaged or ReplicaEvent.LoadDamaged => "checksum",
        ReplicaEvent.CommandsCorrupt or ReplicaEvent.LoadCorrupt => "corrupt",
        ReplicaEvent.CommandsTruncated or ReplicaEvent.LoadTruncated => "truncated",
        ReplicaEvent.CommandsIncompatible or ReplicaEvent.LoadIncompatible => "incompatible",
        ReplicaEvent.CommandsOverLimit or ReplicaEvent.LoadOverLimit => "over_limit",
        ReplicaEvent.LoadStalled => "stalled",
        ReplicaEvent.LoadOverrun => "overrun",
        _ => throw new ArgumentOutOfRangeException(nameof(what), what, "The event is not an error."),
    };

    private static KeyValuePair<string, object?> Tag(string name, string value) => new(name, value);
}
