using System.Diagnostics;
using Grid.Client;
using Grid.Formats.Operations;
using Grid.Resp.Data;
using Grid.Tests.Client;
using Grid.Tests.Resp;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Telemetry;

/// <summary>Tests the spans of calls. A trace has an error only if its call has failed.</summary>
[Collection(Exclusive.Name)]
public sealed class CallSpanTests
{
    private readonly SimulatedCluster _cluster = new(seed: 1, shards: 2);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<string, string> Texts => _cluster.Grid.GetKeyspace<string, string>("texts");

    [Fact]
    public void A_retried_attempt_has_an_outcome_but_no_error()
    {
        using RecordedTrace trace = new();
        _cluster.Get(Texts.SetAsync("a", "1", cancellationToken: Token));
        Assert.Contains(trace.Spans, static span => span.GetTagItem("grid.outcome") is "epoch_changed");
        Assert.DoesNotContain(trace.Spans, HasError);
    }

    [Fact]
    public void A_canceled_read_is_no_error()
    {
        using RecordedTrace trace = new();
        using CancellationTokenSource cancellation = new();
        var read = Texts.GetAsync("a", cancellationToken: cancellation.Token);
        cancellation.Cancel();
        Assert.ThrowsAny<OperationCanceledException>(() => _cluster.Get(read));
        Assert.Contains(trace.Spans, static span => span.GetTagItem("grid.outcome") is "cancelled");
        Assert.DoesNotContain(trace.Spans, HasError);
    }

    [Fact]
    public void A_failed_call_has_one_error()
    {
        using RecordedTrace trace = new();
        _cluster.IsReachable = false;
        Assert.ThrowsAny<GridException>(() => _cluster.Get(Texts.SetAsync("a", "1", cancellationToken: Token)));
        Assert.Equal("set texts", Assert.Single(trace.Spans, HasError).DisplayName);
    }

    [Fact]
    public void The_span_of_a_Redis_call_has_the_name_of_its_command()
    {
        using RespRig port = new();
        port.Connect().Send("set a 1");
        RespCalls calls = new(_cluster.Dispatcher, static () => KeyspaceRouting.Initial, static () => 1, new SimClient.NoSerializer());
        using RecordedTrace trace = new();
        calls.Send(port.Calls.Single(), new Operation { Kind = OperationKind.Set, Key = "a"u8, Value = "1"u8 });
        _cluster.Run(1000);
        Assert.Contains(trace.Spans, static span => span.DisplayName == "SET default");
    }

    private static bool HasError(Activity span) => span.Status == ActivityStatusCode.Error || span.GetTagItem("error.type") is not null;
}
