using Grid.Formats.Operations;

namespace Grid.Transport.Telemetry;

/// <summary>The attribute names and values for metrics and spans.</summary>
public static class GridAttributes
{
    public const string Operation = "grid.operation";
    public const string Keyspace = "grid.keyspace";
    public const string Outcome = "grid.outcome";
    public const string CacheHolder = "grid.cache.holder";
    public const string Shard = "grid.shard";
    public const string Epoch = "grid.epoch";
    public const string Silo = "grid.silo";
    public const string Role = "grid.copy.role";
    public const string CopyState = "grid.copy.state";
    public const string CopyPhase = "grid.copy.phase";
    public const string Position = "grid.position";
    public const string LinkPhase = "grid.link.phase";
    public const string Codec = "grid.codec";
    public const string CodecReason = "grid.codec.reason";
    public const string SyncKind = "grid.sync.kind";
    public const string SyncOutcome = "grid.sync.outcome";
    public const string TakeoverKind = "grid.takeover.kind";
    public const string Limit = "grid.limit";
    public const string Provider = "grid.stream.provider";
    public const string Operations = "grid.batch.operations";
    public const string TransactionAttempts = "grid.transaction.attempts";
    public const string FollowLink = "grid.follow.link";
    public const string Snapshot = "grid.snapshot.id";

    /// <summary>The OpenTelemetry attribute for the class of an error.</summary>
    public const string ErrorType = "error.type";

    // From the OpenTelemetry conventions for database clients.
    public const string ServerAddress = "server.address";
    public const string ServerPort = "server.port";
    public const string DbSystem = "db.system.name";
    public const string DbCollection = "db.collection.name";
    public const string DbOperation = "db.operation.name";
    public const string DbBatchSize = "db.operation.batch.size";

    /// <summary>The value of <see cref="DbSystem"/>.</summary>
    public const string DbSystemGrid = "grid";

    /// <summary>The operation name of an interactive transaction.</summary>
    public const string Transaction = "transaction";

    private static readonly string[] Kinds =
        ["other", "get", "peek", "set", "delete", "expire", "increment", "clear", "scan", "statistics", "changes", "read_command", "write_command"];

    private static readonly string[] Batches = [.. Kinds.Select(static kind => $"BATCH {kind}")];

    private static readonly string[] Statuses =
    [
        "ok", "not_found", "condition_failed", "not_a_number", "overflow", "not_enough_replicas", "indeterminate", "overloaded", "invalid", "overtaken",
        "session_expired", "not_on_disk", "routing_changed", "format_level_too_low",
    ];

    private static readonly string[] BatchStatuses =
        ["ok", "not_primary", "resend_from", "unavailable", "malformed", "indeterminate", "overloaded", "epoch_changed", "shard_count_changed"];

    /// <summary>Returns the attribute value for an operation kind.</summary>
    public static string NameOf(OperationKind kind) => Kinds[(int)kind < Kinds.Length ? (int)kind : 0];

    /// <summary>Returns the attribute value for a multi-key call.</summary>
    public static string NameOfBatch(OperationKind kind) => Batches[(int)kind < Batches.Length ? (int)kind : 0];

    /// <summary>Returns the attribute value for an operation status.</summary>
    public static string NameOf(OperationStatus status) => Statuses[Math.Min((int)status, Statuses.Length - 1)];

    /// <summary>Returns the attribute value for a batch status.</summary>
    public static string NameOf(BatchStatus status) => (int)status < BatchStatuses.Length ? BatchStatuses[(int)status] : "other";

    /// <summary>Returns a silo's address without its generation, which is stable across restarts.</summary>
    public static string EndpointOf(string silo) => silo.Split('@')[0];

    /// <summary>Returns the attributes that the messaging conventions require of a span.</summary>
    /// <param name="operation"><c>send</c> or <c>process</c>, which is both the operation's name and its type.</param>
    /// <param name="destination">The queue or stream provider.</param>
    public static KeyValuePair<string, object?>[] OfMessaging(string operation, string destination) =>
    [
        new("messaging.system", "grid"),
        new("messaging.destination.name", destination),
        new("messaging.operation.name", operation),
        new("messaging.operation.type", operation),
    ];

    public static KeyValuePair<string, object?> Tag(string name, object? value) => new(name, value);
}
