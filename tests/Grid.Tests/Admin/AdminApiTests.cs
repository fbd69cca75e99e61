using System.IO.Pipelines;
using System.Net;
using System.Reflection;
using System.Security.Principal;
using System.Text;
using Grid.Admin;
using Grid.Admin.Data;
using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Silo.Events;
using Grid.Tests.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Admin;

/// <summary>Tests the admin page's API without a network or a cluster.</summary>
public sealed class AdminApiTests
{
    [Theory]
    [InlineData("accept-loss", "{}", "shard is missing")]
    [InlineData("accept-loss", """{ "Shard": 3 }""", "shard is missing")]
    [InlineData("plan-loss", """{ "shard": null }""", "shard is missing")]
    [InlineData("accept-losses", "{}", "shards is missing")]
    [InlineData("move", """{ "silo": "a" }""", "shard is missing")]
    public async Task An_action_without_a_target_is_rejected(string action, string request, string expected)
    {
        using AdminApi api = new(null!, static () => null, TimeProvider.System);
        await using WebApplication web = Build(routes => new AdminActions(api, NullLogger.Instance).Map(routes));
        Assert.Equal($$"""400 {"error":"{{expected}}"}""", await AskAsync(web, $"/api/actions/{action}", request));
    }

    [Fact]
    public async Task An_oversized_action_gets_a_JSON_error()
    {
        using AdminApi api = new(null!, static () => null, TimeProvider.System);
        await using WebApplication web = Build(routes => new AdminActions(api, NullLogger.Instance).Map(routes));
        Pipe body = new();
        await body.Writer.CompleteAsync(new BadHttpRequestException("too large", StatusCodes.Status413PayloadTooLarge));
        string answer = await AskAsync(web, "/api/actions/drain", prepare: request => request.Body = body.Reader.AsStream());
        Assert.Equal("""413 {"error":"too large"}""", answer);
    }

    [Fact]
    public async Task A_request_during_a_poll_of_the_silos_starts_no_second_poll()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, SilentGrid>();
        SilentGrid asked = (SilentGrid)(object)grid;
        VirtualTime time = new();
        using AdminApi api = new(null!, () => grid, time);
        await using WebApplication web = Build(api.Map);
        Task<string> first = AskAsync(web, "/api/overview"), second = AskAsync(web, "/api/overview");
        asked.Status.SetException(new TimeoutException("nobody is there"));
        Assert.All(await Task.WhenAll(first, second), static answer => Assert.Equal("""503 {"error":"the cluster is not responding: nobody is there"}""", answer));
        Assert.Equal(1, asked.Times);
    }

    /// <summary>Accepting a loss includes a delay, so that a partitioned primary can notice it.</summary>
    [Fact]
    public async Task An_action_may_take_longer_than_a_status_request()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, SilentGrid>();
        SilentGrid asked = (SilentGrid)(object)grid;
        VirtualTime time = new();
        using AdminApi api = new(null!, () => grid, time);
        await using WebApplication web = Build(routes => new AdminActions(api, NullLogger.Instance).Map(routes));
        Task<string> answer = AskAsync(web, "/api/actions/accept-loss", """{ "shard": 3 }""");
        time.AdvanceTo(time.NowMs + 25_000);
        asked.Loss.SetResult(new LossReport { Shard = 3 });
        Assert.StartsWith("""200 {"shard":3""", await answer, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unexpected_failure_gets_a_JSON_error()
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, SilentGrid>();
        ((SilentGrid)(object)grid).Loss.SetException(new IOException("the store closed the connection"));
        using AdminApi api = new(null!, () => grid, new VirtualTime());
        await using WebApplication web = Build(routes => new AdminActions(api, NullLogger.Instance).Map(routes));
        string answer = await AskAsync(web, "/api/actions/accept-loss", """{ "shard": 3 }""");
        Assert.StartsWith("""500 {"error":"the request failed, and a requested change may or may not""", answer, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("drain", """{ "silo": "a", "draining": true }""", "drain silo a")]
    [InlineData("drain", """{ "silo": "a", "draining": false }""", null)]
    [InlineData("accept-loss", """{ "shard": 3 }""", "accept the loss of shard 3")]
    [InlineData("accept-loss", "{}", null)]
    [InlineData("plan-loss", """{ "shard": 3 }""", null)]
    [InlineData("accept-losses", """{ "shards": [1, 2] }""", "accept the loss of shards 1, 2")]
    [InlineData("renew", "{}", "renew the cluster metadata")]
    [InlineData("follow", """{ "source": "redis://:secret@a", "name": "b", "replace": true }""", "replace the keyspaces of link 'b'")]
    [InlineData("follow/promote", """{ "name": "b", "force": true }""", "promote link 'b' by force")]
    [InlineData("data/discard", """{ "keyspace": "k", "id": "1-0" }""", "run the queue action 'discard' on keyspace 'k'")]
    [InlineData("data/skip", """{ "keyspace": "k" }""", "run the queue action 'skip' on keyspace 'k'")]
    [InlineData("data/rewind", """{ "keyspace": "k" }""", "run the queue action 'rewind' on keyspace 'k'")]
    [InlineData("data/unsubscribe", """{ "keyspace": "k" }""", "run the queue action 'unsubscribe' on keyspace 'k'")]
    [InlineData("data/retire", """{ "keyspace": "k" }""", "run the queue action 'retire' on keyspace 'k'")]
    [InlineData("data/cancel", """{ "keyspace": "k" }""", "run the queue action 'cancel' on keyspace 'k'")]
    [InlineData("data/unschedule", """{ "keyspace": "k" }""", "run the queue action 'unschedule' on keyspace 'k'")]
    [InlineData("data/pause", """{ "keyspace": "k" }""", "run the queue action 'pause' on keyspace 'k'")]
    [InlineData("data/dead-letters", """{ "keyspace": "k" }""", null)]
    public async Task A_destructive_action_is_audited_with_its_user_and_address(string action, string request, string? operation)
    {
        EventRing events = new("silo", TimeProvider.System);
        AdminAudit audit = new(ActionAccess.Policy, () => new AuditLog(NullLoggerFactory.Instance, events));
        using AdminApi api = new(null!, static () => null, TimeProvider.System);
        SimulatedCluster cluster = new(seed: 1);
        DataApi data = new(AdminDataAccess.Write, () => cluster.Grid, TimeProvider.System, NullLogger.Instance, audit);
        await using WebApplication web = Build(routes => data.Map(new AdminActions(api, NullLogger.Instance, audit).Map(routes), api));

        await AskAsync(web, $"/api/actions/{action}", request);

        string? expected = operation is null ? null : $"user 'anna' from 127.0.0.1 requested to {operation} through the admin page";
        Assert.Equal(expected, events.Get(new EventQuery()).SingleOrDefault()?.Text);
    }

    private static WebApplication Build(Action<IEndpointRouteBuilder> map)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddRoutingCore();
        builder.WebHost.UseKestrelCore();
        WebApplication web = builder.Build();
        map(web);
        return web;
    }

    /// <summary>Sends a request and returns the status and body of the response.</summary>
    private static async Task<string> AskAsync(WebApplication web, string path, string request = "", Action<HttpRequest>? prepare = null)
    {
        RouteEndpoint endpoint = ((IEndpointRouteBuilder)web).DataSources.SelectMany(static source => source.Endpoints).OfType<RouteEndpoint>().Single(one => one.RoutePattern.RawText == path);
        using MemoryStream body = new(Encoding.UTF8.GetBytes(request)), answer = new();
        DefaultHttpContext context = new() { RequestServices = web.Services };
        context.SetEndpoint(endpoint);
        context.User = new GenericPrincipal(new GenericIdentity("anna"), roles: null);
        context.Connection.RemoteIpAddress = IPAddress.Loopback;
        context.Request.Body = body;
        context.Response.Body = answer;
        prepare?.Invoke(context.Request);
        await endpoint.RequestDelegate!(context);
        await context.Response.CompleteAsync();
        return $"{context.Response.StatusCode} {Encoding.UTF8.GetString(answer.ToArray())}";
    }

    /// <summary>A fake cluster that completes status and accept-loss calls only on the test's signal, and supports nothing else.</summary>
    public class SilentGrid : DispatchProxy
    {
        private int _times;

        /// <summary>The number of status requests.</summary>
        public int Times => Volatile.Read(ref _times);

        public TaskCompletionSource<ClusterStatus> Status { get; } = new();

        /// <summary>The result of accepting a loss.</summary>
        public TaskCompletionSource<LossReport> Loss { get; } = new();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            switch (targetMethod?.Name)
            {
                case nameof(IGridOperatorGrain.GetEventsAsync):
                    return new TaskCompletionSource<EventPage>().Task;
                case nameof(IGridOperatorGrain.GetKeyspacesAsync):
                    return new TaskCompletionSource<KeyspacePage>().Task;
                case nameof(IGridOperatorGrain.GetSamplesAsync):
                    return new TaskCompletionSource<IReadOnlyList<SiloSamples>>().Task;
                case nameof(IGridOperatorGrain.AcceptLossAsync):
                    return Loss.Task;
                default:
                    Interlocked.Increment(ref _times);
                    return Status.Task;
            }
        }
    }
}
