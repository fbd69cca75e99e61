using Grid.Client;

namespace Grid.Harness.Chaos;

/// <summary>The options of a chaos run.</summary>
internal sealed record ChaosOptions
{
    /// <summary>The number of silo processes.</summary>
    public int Silos { get; init; } = 5;

    /// <summary>The store for membership and shard records.</summary>
    public MetadataStore Provider { get; init; } = MetadataStore.Embedded;

    /// <summary>The number of zones, over which the silos and the clients are spread. 0 means none.</summary>
    public int Zones { get; init; }

    /// <summary>The number of shards.</summary>
    public int Shards { get; init; } = 32;

    /// <summary>The rounds, in order. Each uses its own keys.</summary>
    public IReadOnlyList<RoundPlan> Rounds { get; init; } = [];

    /// <summary>Whether the Redis port persists its writes, because a round needs that.</summary>
    public bool PersistsRespWrites => Rounds.Any(static round => round.Durability == Durability.Persisted);

    /// <summary>The number of clients, each with its own connections.</summary>
    public int Clients { get; init; } = 3;

    /// <summary>The number of calls in flight per client.</summary>
    public int Outstanding { get; init; } = 16;

    /// <summary>The calls per second of all clients together.</summary>
    public int Rate { get; init; } = 1500;

    /// <summary>
    /// The rate of additional writes per second, which are checked for loss but not recorded in histories. 0 disables them.
    /// </summary>
    public int Flood { get; init; }

    /// <summary>The calls per second that publish numbered events or enqueue numbered jobs. 0 disables them.</summary>
    public int Messages { get; init; }

    /// <summary>Whether the consumers of events and jobs run in an Orleans cluster of their own instead of the grid's silos.</summary>
    public bool HasSeparateApplication { get; init; }

    /// <summary>Whether each silo is embedded in an application that reads the contended keys.</summary>
    public bool IsEmbedded { get; init; }

    /// <summary>Whether the cluster has TLS and users. The load then leaves out the Redis port.</summary>
    public bool IsSecure { get; init; }

    /// <summary>The durability of events and jobs. It applies to all rounds, because the silos host their consumers.</summary>
    public Durability MessageDurability => PersistsRespWrites ? Durability.Persisted : Durability.Replicated;

    /// <summary>The calls per second to keyspaces that have PostgreSQL behind them. 0 disables them and the database.</summary>
    public int DatabaseCalls { get; init; }

    /// <summary>The number of contended keys.</summary>
    public int Keys { get; init; } = 150;

    /// <summary>Additional silo settings.</summary>
    public IReadOnlyList<string> Settings { get; init; } = [];

    /// <summary>The directory for logs and for the histories of keys that fail the check.</summary>
    public required string Folder { get; init; }

    /// <summary>Returns the zone of the silo or client with a number, or an empty string if the run has no zones.</summary>
    public string ZoneOf(int number) => Zones == 0 ? "" : $"zone-{number % Zones}";
}
