using System.Collections.Concurrent;
using System.Diagnostics;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Telemetry;
using Grid.Cluster.Tests.Server;
using Grid.Transport.Telemetry;
using Xunit;

namespace Grid.Cluster.Tests.Observability;

/// <summary>Tests the traces of calls that wait for a silo that has frozen and never returns.</summary>
[Collection(FewProcesses.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SlowCallTests
{
    private const int Keys = 24;

    [Fact]
    public async Task Each_trace_names_the_frozen_silo_whether_it_had_the_primary_or_a_replica()
    {
        using TemporaryDirectory home = new();
        using OtlpReceiver receiver = new();
        string[] settings =
        [
            "--Grid:ShardCount=3", "--Grid:BootstrapSilos=3", "--Grid:Replicas=2", $"--Telemetry:OtlpEndpoint={receiver.Url}",
            "--Telemetry:OtlpProtocol=HttpProtobuf",
        ];
        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("silos"), 3, settings);
        ClusterStatus balanced = await cluster.UntilAsync("each silo has a primary", Until.Limit, static status =>
            GridProcesses.IsWhole(status, copies: 3) && status.Shards.DistinctBy(static shard => shard.Primary).Count() == 3);
        IKeyspace<int, int> orders = cluster.Grid.GetKeyspace<int, int>("slow-orders");
        ConcurrentQueue<Activity> spans = [];
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == GridTelemetry.ActivitySourceName,
            Sample = static (ref options) => options.Parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
                ? ActivitySamplingResult.AllDataAndRecorded
                : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);

        // One key for each primary, because calls that share a batch also share its spans. A span names the silo in the client's routes,
        // which can predate the last move of a primary.
        Dictionary<string, int> keyBySilo = [];
        await Until.AnswersAsync("calls have named each silo", async () =>
        {
            int key = Random.Shared.Next(Keys);
            string trace = await SetAsync(key);
            if (CallOf(trace).GetTagItem("grid.silo") is string silo && silo == PrimaryOf(trace))
                keyBySilo[silo] = key;
            return keyBySilo.Count == 3;
        });
        string[] silos = [.. Enumerable.Range(0, 3).Select(silo => $"127.0.0.1:{cluster.SiloPort(silo)}")];
        string frozen = silos[2];
        cluster.Silo(2).Freeze();
        string[] traces = await Task.WhenAll(silos.Select(silo => SetAsync(keyBySilo[silo])));

        Assert.Equal("127.0.0.1", CallOf(traces[0]).GetTagItem("server.address"));
        Assert.Equal(cluster.GatewayPort(0), CallOf(traces[0]).GetTagItem("server.port"));
        Activity orphan = CallOf(traces[2]);
        Assert.Contains(new("grid.silo", frozen), orphan.TagObjects.Concat(orphan.Events.SelectMany(static step => step.Tags)));
        await Until.TrueAsync(
            () => traces[..2].All(trace => receiver.Spans.Any(span => span.TraceId == trace && AwaitsFrozenReplica(span))),
            () => $"the spans are {string.Join(", ", receiver.Spans.Where(span => traces.Contains(span.TraceId)).Select(Describe))}");

        bool AwaitsFrozenReplica(ReceivedSpan span) => Describe(span) == $"grid.wait replica {frozen}";

        Activity CallOf(string trace) => spans.Single(span => span.TraceId.ToHexString() == trace && span.DisplayName == "set slow-orders");

        string? PrimaryOf(string trace) =>
            spans.FirstOrDefault(span => span.TraceId.ToHexString() == trace && span.DisplayName == "grid.batch") is { } batch
                ? GridAttributes.EndpointOf(balanced.Shards[(int)batch.GetTagItem("grid.shard")!].Primary!)
                : null;

        async Task<string> SetAsync(int key)
        {
            using Activity caller = new Activity("caller") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
            await orders.SetAsync(key, 1, default, new() { Timeout = Until.Limit }, TestContext.Current.CancellationToken);
            return caller.TraceId.ToHexString();
        }
    }

    private static string Describe(ReceivedSpan span) =>
        $"{span.Name} {span.Attributes.GetValueOrDefault("grid.wait.reason")} {span.Attributes.GetValueOrDefault("grid.silo")}";
}
