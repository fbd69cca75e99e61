using System.Diagnostics.Metrics;
using OpenTelemetry.Metrics;

namespace Grid.Server.Telemetry;

/// <summary>
/// Sizes each metric for the series that it can have. OpenTelemetry allocates 176 KB per metric for its default of 2,000 series, and a silo
/// has over 200 metrics, most of them with a single series.
/// </summary>
internal static class SeriesLimits
{
    /// <summary>OpenTelemetry's default, for metrics by several attributes or a name that users choose, and for any that is not listed.</summary>
    public const int Many = 2000;

    /// <summary>For metrics with one series for each other silo: more than twice the largest supported cluster.</summary>
    public const int BySilo = 512;

    /// <summary>For metrics by grain type, or by the at most 65 keyspace names and a role.</summary>
    public const int Some = 256;

    /// <summary>For metrics without attributes, or with a few fixed values.</summary>
    public const int Few = 48;

    /// <summary>For metrics by shard and not by silo: a copy has one of two roles, and a few positions.</summary>
    private const int SeriesPerShard = 8;

    /// <summary>For the count and duration of operations: 65 keyspace names, 12 operations and 8 outcomes of each.</summary>
    private const int OperationSeries = 65 * 12 * 8;

    private static readonly string[] ByShard = ["grid.backlog.usage", "grid.copy.", "grid.replication.lag.time", "grid.shard."];

    /// <summary>The first prefix that matches applies.</summary>
    private static readonly (string Prefix, int Limit)[] Limits =
    [
        ("dotnet.exceptions", Some),
        ("dotnet.", Few),
        ("grid.backlog.limit", Few),
        ("grid.batches", Few),
        ("grid.certificate.", Few),
        ("grid.client.indeterminate", Some),
        ("grid.client.transaction.", Some),
        ("grid.client.", Few),
        ("grid.cluster.", Few),
        ("grid.disk.", Few),
        ("grid.durable_stream.", Some),
        ("grid.front.", Few),
        ("grid.hand_over.", Few),
        ("grid.keyspace.utilization", Many),
        ("grid.keyspace.", Some),
        ("grid.local.", Few),
        ("grid.records.", Few),
        ("grid.replication.links.ended", Few),
        ("grid.replication.links", Many),
        ("grid.replication.laggards", Few),
        ("grid.replication.lag", Many),
        ("grid.replication.pinned.", Many),
        ("grid.replication.kept.", Many),
        ("grid.replication.raw.io", Many),
        ("grid.replication.wire.io", Many),
        ("grid.replication.", Few),
        ("grid.restore.", Few),
        ("grid.silo.", Few),
        ("grid.store.call", Many),
        ("grid.store.keys", Many),
        ("grid.store.", Some),
        ("grid.stream.failures", Some),
        ("grid.stream.", Few),
        ("grid.sync.", Few),
        ("grid.takeover", Few),
        ("grid.transactions", Few),
        ("orleans-app-requests-", Some),
        ("orleans-catalog-", Some),
        ("orleans-grains", Some),
        ("orleans-messaging-pings-", BySilo),
        ("orleans-messaging-received-messages-size", Many),
        ("orleans-messaging-sent-messages-size", Many),
        ("orleans-system-targets", Some),
        ("orleans-", Few),
    ];

    /// <summary>Returns the number of series that a metric can have. Further ones would be merged into an overflow series.</summary>
    public static int Of(string name)
    {
        foreach ((string prefix, int limit) in Limits)
        {
            if (name.StartsWith(prefix, StringComparison.Ordinal))
                return limit;
        }

        return Many;
    }

    /// <summary>Returns the view that applies an instrument's limit.</summary>
    public static MetricStreamConfiguration ViewOf(Instrument instrument, int shards)
    {
        if (instrument.Name is "grid.operations" or "grid.operation.duration")
            return new() { CardinalityLimit = OperationSeries };
        bool isByShard = Array.Exists(ByShard, prefix => instrument.Name.StartsWith(prefix, StringComparison.Ordinal));
        return new() { CardinalityLimit = isByShard ? Math.Max(Few, SeriesPerShard * shards) : Of(instrument.Name) };
    }
}
