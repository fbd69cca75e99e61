using System.Text.Json;
using System.Text.RegularExpressions;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Observability;

/// <summary>Tests the dashboard, alerts, traces and logs of a cluster that has gone through failures.</summary>
[Collection(FewProcesses.Name)]
public sealed partial class ObservedClusterTests(ObservedCluster cluster) : IClassFixture<ObservedCluster>
{
    /// <summary>This cluster has no backing store. <c>StoreOperationsTests</c> checks those metrics.</summary>
    private const string StorePrefix = "grid_store_";

    /// <summary>The panels that may show only zeros, because the event did not occur or was too brief for a scrape.</summary>
    private static readonly string[] MayBeZero =
    [
        "Offline shards", "Failed operations", "By outcome, excluding ok", "Local reads by outcome", "Retries and unknown outcomes", "Lag in mutations, to each silo",
        "Lag in bytes, to each silo", "Held for replicas", "Errors at replicas", "Stream throughput and queue size", "In progress", "Garbage collection", "Takeovers", "Links by phase", "Batches by outcome",
        "Transactions by outcome", "Conflicts on keys", "Oldest unfinished transaction",
    ];

    public static TheoryData<string, string, string> Queries
    {
        get
        {
            TheoryData<string, string, string> queries = [];
            foreach ((string panel, string legend, string expression) in Dashboard.Queries())
            {
                if (!expression.Contains(StorePrefix, StringComparison.Ordinal))
                    queries.Add(panel, legend, expression);
            }

            return queries;
        }
    }

    public static TheoryData<string> RuledMetrics =>
        [.. Directory.GetFiles(Path.Combine(Deployed.Observability, "rules"), "*.yml")
            .SelectMany(static file => File.ReadLines(file).Where(static line => !line.TrimStart().StartsWith('#') && !line.Contains("description:", StringComparison.Ordinal)))
            .SelectMany(static line => Metric().Matches(line))
            .Select(static match => match.Value)
            .Where(static metric => !metric.StartsWith("grid_follow_", StringComparison.Ordinal)) // This cluster has no link.
            .Except(Deploy.SecureOperationsTests.RuledMetrics)
            .Except(Deploy.SecureOperationsTests.BackupMetrics)
            .Where(static metric => !metric.StartsWith(StorePrefix, StringComparison.Ordinal))
            .Distinct()
            .Order(StringComparer.Ordinal)];

    [Theory]
    [MemberData(nameof(Queries))]
    public async Task Every_query_of_the_dashboard_gives_data(string panel, string legend, string expression)
    {
        string asked = expression.Replace("$job", "grid", StringComparison.Ordinal)
            .Replace("$namespace", ".*", StringComparison.Ordinal)
            .Replace("$cluster", ".*", StringComparison.Ordinal)
            .Replace("$grid_cluster", ".*", StringComparison.Ordinal)
            .Replace("$__rate_interval", "5s", StringComparison.Ordinal)
            .Replace("$__range", "2m", StringComparison.Ordinal);
        Assert.DoesNotContain("$", asked, StringComparison.Ordinal);
        List<(string Labels, double[] Values)> series = await cluster.Prometheus.RangeAsync(asked, cluster.Began, cluster.Ended);
        double[] values = [.. series.SelectMany(static one => one.Values).Where(double.IsFinite)];
        Assert.True(values.Length > 0, $"'{panel}' ({legend}) shows nothing: {asked}");
        if (!MayBeZero.Contains(panel))
            Assert.True(values.Any(static value => value > 0), $"'{panel}' ({legend}) shows zeros only: {asked}");
        Assert.All(values, value => Assert.True(value >= 0, $"'{panel}' shows {value}: {asked}"));
        if (legend.Contains("{{", StringComparison.Ordinal))
            Assert.All(series, one => Assert.All(LabelsOf(legend), label => Assert.Contains($"\"{label}\":", one.Labels, StringComparison.Ordinal)));
    }

    [Theory]
    [MemberData(nameof(RuledMetrics))]
    public async Task Every_metric_that_the_rules_use_exists(string metric)
    {
        List<(string Labels, double[] Values)> series = await cluster.Prometheus.RangeAsync($"count({metric})", cluster.Began, cluster.Ended);
        Assert.True(series.Count == 1, $"No silo has {metric}.");
    }

    [Fact]
    public async Task The_failover_alert_fires_and_that_of_the_lost_silo_has_come_and_gone()
    {
        await cluster.Prometheus.UntilAsync("the failover is reported", "max(ALERTS{alertname=\"GridFailover\", alertstate=\"firing\"})", static value => value == 1);
        List<(string Labels, double[] Values)> down = await cluster.Prometheus.RangeAsync(cluster.SiloDownAlert, cluster.Began, cluster.Ended);
        Assert.NotEmpty(down);
        await cluster.Prometheus.UntilAsync("no scrape of the silo fails any more", $"count({cluster.SiloDownAlert}) or vector(0)", static value => value == 0);
    }

    [Fact]
    public async Task A_write_is_one_trace_from_its_caller_to_the_replicas_acknowledgement()
    {
        ReceivedSpan[] trace = await TraceAsync(cluster.WriteTrace, "caller", "set observed", "grid.batch", "grid.front", "grid.shard", "grid.replicate");
        ReceivedSpan caller = One(trace, "caller");
        ReceivedSpan call = One(trace, "set observed");
        Assert.Equal(caller.SpanId, call.ParentId);
        Assert.Equal(("grid", "observed", "set"), (call.Attributes["db.system.name"], call.Attributes["db.collection.name"], call.Attributes["db.operation.name"]));

        // The first batch is rejected if the client did not know the term yet, and a batch at the wrong silo's front is forwarded.
        ReceivedSpan shard = trace.Single(static span => span is { Name: "grid.shard", Failed: false });
        List<ReceivedSpan> way = [shard];
        while (trace.FirstOrDefault(span => span.SpanId == way[^1].ParentId) is { } above)
            way.Add(above);
        Assert.Matches("^grid.shard(,grid.front){1,2},grid.batch,set observed,caller$", string.Join(',', way.Select(static span => span.Name)));
        ReceivedSpan front = way[1];
        ReceivedSpan batch = way[^3];
        ReceivedSpan replicate = One(trace, "grid.replicate");
        Assert.Equal(shard.SpanId, replicate.ParentId);
        Assert.StartsWith("silo-", front.Silo, StringComparison.Ordinal);
        Assert.Equal(front.Silo, shard.Silo);
        Assert.True(long.Parse(shard.Attributes["grid.epoch"], System.Globalization.CultureInfo.InvariantCulture) > 0);
        Assert.Equal(batch.Attributes["grid.shard"], shard.Attributes["grid.shard"]);
        Assert.True(batch.Began <= front.Began && front.Began <= shard.Began && replicate.Ended <= shard.Ended + 50_000_000, "The spans do not lie in each other.");
        Assert.False(shard.Failed);
    }

    [Fact]
    public async Task A_manual_write_is_a_trace_too()
    {
        await cluster.RunTracedAsync("set", "by-hand", "hello", "--keyspace", "traced");
        ReceivedSpan? Found() => cluster.Receiver.Spans.FirstOrDefault(static span => span.Name == "set traced");
        await Until.TrueAsync("the tool's span was received", () => Found() is not null);
        ReceivedSpan[] trace = await TraceAsync(Found()!.TraceId, "set traced", "grid.batch", "grid.shard", "grid.replicate");
        Assert.Equal("", One(trace, "set traced").ParentId);

        // On a starved machine, the tool may send its batch twice.
        Assert.All(trace.Where(static span => span is { Name: "grid.shard", Failed: false }), static shard => Assert.StartsWith("silo-", shard.Silo, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_full_sync_is_one_trace_with_its_phases_on_both_silos()
    {
        ReceivedSpan? Found() => cluster.Receiver.Spans.FirstOrDefault(sync => sync.Name == "grid.sync" && sync.Attributes.GetValueOrDefault("grid.sync.kind") == "full" && !sync.Failed
            && cluster.Receiver.Spans.Any(span => span.TraceId == sync.TraceId && span.Name == "grid.sync.snapshot" && span.Attributes.ContainsKey("grid.sync.entries")));
        await Until.TrueAsync("a full sync and its snapshot were received", () => Found() is not null);
        ReceivedSpan sync = Found()!;
        ReceivedSpan[] trace = await TraceAsync(
            sync.TraceId, "grid.sync", "grid.sync.window", "grid.sync.snapshot", "grid.sync.load", "grid.sync.commands", "grid.sync.handoff");
        Assert.All(trace.Where(static span => span.Name != "grid.sync"), span => Assert.Equal(sync.SpanId, span.ParentId));
        Assert.Equal(sync.Silo, One(trace, "grid.sync.load").Silo);
        ReceivedSpan snapshot = One(trace, "grid.sync.snapshot");
        Assert.NotEqual(sync.Silo, snapshot.Silo);
        Assert.Equal(("lz4", "every_member_decodes"), (snapshot.Attributes["grid.codec"], snapshot.Attributes["grid.codec.reason"]));
        Assert.True(One(trace, "grid.sync.window").Began >= sync.Began - 50_000_000, "The window began before the sync.");
        Assert.Equal("", sync.ParentId);
    }

    [Fact]
    public async Task A_start_and_a_join_are_traces_with_their_phases()
    {
        ReceivedSpan? Found(string name) => cluster.Receiver.Spans.FirstOrDefault(span => span.Name == name);
        await Until.TrueAsync("both were received", () => Found("grid.start") is not null && Found("grid.join") is not null);

        await TraceAsync(Found("grid.start")!.TraceId, "grid.start.disk", "grid.start.discovery", "grid.start.membership");
        await TraceAsync(Found("grid.join")!.TraceId, "grid.join.copies");
    }

    [Fact]
    public async Task Logs_and_metrics_are_exported_too_with_shard_and_epoch_as_fields()
    {
        const string BecamePrimary = "Became primary of shard ";
        await Until.TrueAsync("the log of a new primary has come", () => cluster.Receiver.Logs.Any(static log => log.Body.StartsWith(BecamePrimary, StringComparison.Ordinal)));
        ReceivedLog primary = cluster.Receiver.Logs.First(static log => log.Body.StartsWith(BecamePrimary, StringComparison.Ordinal));
        Assert.StartsWith($"{BecamePrimary}{primary.Attributes["Shard"]} in epoch {primary.Attributes["Epoch"]}", primary.Body, StringComparison.Ordinal);
        Assert.NotEqual("0", primary.Attributes["Epoch"]);
        Assert.StartsWith("silo-", primary.Silo, StringComparison.Ordinal);
        await Until.TrueAsync("metrics have come", () => cluster.Receiver.RequestsTo("/v1/metrics") > 0);
        Assert.Null(cluster.Receiver.Fault);
    }

    /// <summary>
    /// Waits until a trace has successful spans with these names and the parents of all its spans. Spans arrive as they end, parents last.
    /// </summary>
    private async Task<ReceivedSpan[]> TraceAsync(string id, params string[] names)
    {
        ReceivedSpan[] trace = [];
        await Until.TrueAsync(
            () =>
            {
                trace = [.. cluster.Receiver.Spans.Where(span => span.TraceId == id)];
                return names.All(name => trace.Any(span => span.Name == name && !span.Failed)) && trace.All(span => span.ParentId.Length == 0 || trace.Any(above => above.SpanId == span.ParentId));
            },
            () => $"the trace has {string.Join(", ", trace.Select(static span => span.Name))} of {string.Join(", ", names)}");
        return trace;
    }

    private static ReceivedSpan One(ReceivedSpan[] trace, string name)
    {
        ReceivedSpan[] found = [.. trace.Where(span => span.Name == name)];
        Assert.True(found.Length == 1, $"{found.Length} spans '{name}' in {string.Join(", ", trace.Select(static span => $"{span.Silo}/{span.Name}"))}");
        return found[0];
    }

    /// <summary>Matches a silo's metric name, but not a label or a recorded series.</summary>
    [GeneratedRegex(@"(?<![:\w])(grid|dotnet)_\w+(?=\{|\)|\[| |$)(?!\s*(=(?!=)|!))(?<!grid_(shard|keyspace|operation|outcome|silo|queue|queue_kind|resource|certificate_role))")]
    private static partial Regex Metric();

    private static IEnumerable<string> LabelsOf(string legend) =>
        legend.Split("{{").Skip(1).Select(static part => part.Split("}}")[0]);
}

/// <summary>The dashboard's queries.</summary>
internal static class Dashboard
{
    /// <summary>The path of the dashboard file.</summary>
    public static string File => Path.Combine(Deployed.Observability, "dashboards", "grid.json");

    /// <summary>Returns each query with its panel's title and its legend.</summary>
    public static IEnumerable<(string Panel, string Legend, string Expression)> Queries()
    {
        using JsonDocument dashboard = JsonDocument.Parse(System.IO.File.ReadAllText(File));
        foreach (JsonElement panel in dashboard.RootElement.GetProperty("panels").EnumerateArray())
        {
            if (!panel.TryGetProperty("targets", out JsonElement targets))
                continue;
            foreach (JsonElement target in targets.EnumerateArray())
                yield return (panel.GetProperty("title").GetString()!, target.GetProperty("legendFormat").GetString()!, target.GetProperty("expr").GetString()!);
        }

        foreach (JsonElement annotation in dashboard.RootElement.GetProperty("annotations").GetProperty("list").EnumerateArray())
            yield return (annotation.GetProperty("name").GetString()!, annotation.GetProperty("textFormat").GetString()!, annotation.GetProperty("expr").GetString()!);
    }
}
