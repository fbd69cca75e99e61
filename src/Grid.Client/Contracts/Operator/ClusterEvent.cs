using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>The severity of a cluster event.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum EventSeverity
{
    /// <summary>Normal operation.</summary>
    Info,

    /// <summary>A failure that the cluster recovers from automatically.</summary>
    Warning,

    /// <summary>A failure that may need an operator.</summary>
    Error,
}

/// <summary>The kind of a cluster event.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum EventKind
{
    /// <summary>The cluster was bootstrapped.</summary>
    ClusterCreated,

    /// <summary>A shard was taken over after its primary was lost.</summary>
    Failover,

    /// <summary>A planned handover of a shard completed or failed.</summary>
    HandOver,

    /// <summary>A full sync began.</summary>
    SyncBegan,

    /// <summary>A full sync or partial resync completed.</summary>
    SyncEnded,

    /// <summary>A sync failed or was aborted.</summary>
    SyncFailed,

    /// <summary>A primary closed its link to a replica.</summary>
    LinkEnded,

    /// <summary>A shard's in-sync set changed.</summary>
    InSyncChanged,

    /// <summary>A silo joined the cluster.</summary>
    SiloJoined,

    /// <summary>A silo left the cluster as planned.</summary>
    SiloLeft,

    /// <summary>A silo was declared dead.</summary>
    SiloDead,

    /// <summary>A silo started or stopped draining.</summary>
    Drain,

    /// <summary>The rebalancer or an operator is moving a shard.</summary>
    Move,

    /// <summary>An operator dropped a copy.</summary>
    CopyDropped,

    /// <summary>An operator accepted the loss of a shard.</summary>
    LossAccepted,

    /// <summary>Received data was corrupt or inconsistent.</summary>
    Damage,

    /// <summary>An unexpected failure occurred.</summary>
    Failure,

    /// <summary>A silo restored its copies from disk.</summary>
    Restored,

    /// <summary>A quorum suspended a silo that stopped responding, and its primaries moved.</summary>
    SiloSuspended,

    /// <summary>A suspended silo responded again and resumed its work.</summary>
    SiloResumed,

    /// <summary>A caller requested a destructive operation, such as clearing a keyspace.</summary>
    Audit,

    /// <summary>A silo was demoted because it is much slower than the others.</summary>
    SiloDemoted,

    /// <summary>A silo's demotion ended.</summary>
    SiloReinstated,
}

/// <summary>An entry in the cluster's event log.</summary>
[GenerateSerializer, Immutable, Alias("Grid.ClusterEvent")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ClusterEvent
{
    /// <summary>The time of the event, on the clock of <see cref="Silo"/>.</summary>
    [Id(0)] public required DateTimeOffset Time { get; init; }

    /// <summary>The address and generation of the reporting silo.</summary>
    [Id(1)] public required string Silo { get; init; }

    /// <summary>The event's sequence number on that silo.</summary>
    [Id(2)] public required long Number { get; init; }

    /// <summary>The kind of event.</summary>
    [Id(3)] public required EventKind Kind { get; init; }

    /// <summary>The severity.</summary>
    [Id(4)] public required EventSeverity Severity { get; init; }

    /// <summary>The affected shard, or null if there is none.</summary>
    [Id(5)] public int? Shard { get; init; }

    /// <summary>The affected epoch, or 0 if there is none.</summary>
    [Id(6)] public long Epoch { get; init; }

    /// <summary>The other silo involved, or empty if there is none.</summary>
    [Id(7)] public string About { get; init; } = "";

    /// <summary>A description of the event.</summary>
    [Id(8)] public required string Text { get; init; }

    /// <summary>The name of the silo that joined or left, or empty for other events.</summary>
    [Id(9)] public string AboutName { get; init; } = "";
}

/// <summary>A filter for cluster events.</summary>
[GenerateSerializer, Immutable, Alias("Grid.EventQuery")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record EventQuery
{
    /// <summary>The time after which to return events, or null for all retained events.</summary>
    [Id(0)] public DateTimeOffset? After { get; init; }

    /// <summary>The shard whose events to return, or null for all shards.</summary>
    [Id(1)] public int? Shard { get; init; }

    /// <summary>The maximum number of events, from 1 to 4,096. The newest are returned.</summary>
    [Id(2)] public int Most { get; init; } = 256;

    /// <summary>The kinds of events to return, or null for all kinds.</summary>
    [Id(3)] public IReadOnlyList<EventKind>? Kinds { get; init; }
}

/// <summary>The events collected from all silos.</summary>
[GenerateSerializer, Immutable, Alias("Grid.EventPage")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record EventPage
{
    /// <summary>The events, oldest first.</summary>
    [Id(0)] public required IReadOnlyList<ClusterEvent> Events { get; init; }

    /// <summary>The silos that did not respond in time. Their events are missing.</summary>
    [Id(1)] public required IReadOnlyList<string> Silent { get; init; }
}
