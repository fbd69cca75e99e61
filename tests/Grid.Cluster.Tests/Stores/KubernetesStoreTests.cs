using System.Net;
using System.Text;
using Grid.Kubernetes;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Stores;

/// <summary>Tests the objects in which Kubernetes keeps the metadata, and the handling of the API server's errors.</summary>
public sealed class KubernetesStoreTests : IAsyncLifetime
{
    private const string MembersPath = "configmaps/shop.members.grid";

    private static readonly ObjectNames Names = new("shop");
    private static readonly ObjectName Users = Names.OfRecord("users", "0");

    private readonly FakeTimeProvider _time = new();
    private FakeApiServer _server = null!;
    private ApiServer _api = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ObjectStore Store => new(_api);

    public async ValueTask InitializeAsync()
    {
        _server = await FakeApiServer.StartAsync();
        _api = _server.Connect(_time);
    }

    public ValueTask DisposeAsync()
    {
        _api.Dispose();
        return _server.DisposeAsync();
    }

    [Theory]
    [InlineData("shard-record", "17", "ConfigMap shop.shard-record.17")]
    [InlineData("users", "0", "Secret shop.users.0")]
    [InlineData("keyspaces", "0@green", "Secret shop.keyspaces.0.green")]
    [InlineData("cluster", "0@Green", "ConfigMap shop.cluster.0.green-d486dfbd5fb5")]
    [InlineData("cluster", "0@日本", "ConfigMap shop.cluster.0.cf2abf0c5be3")]
    public void The_names_of_objects_never_change(string kind, string key, string expected) =>
        Assert.Equal(expected, Names.OfRecord(kind, key).ToString());

    [Fact]
    public async Task Concurrent_writers_lose_no_update()
    {
        await Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
        {
            for (int written = 0; written < 10;)
            {
                StoredObject read = await Store.ReadAsync(Users, Token);
                written += await WriteAsync(read.Tag, [.. read.Value ?? [], 1]) is null ? 0 : 1;
            }
        }));

        Assert.Equal(40, (await Store.ReadAsync(Users, Token)).Value!.Length);
        Assert.Equal(["secrets/shop.users.0"], _server.Paths);
    }

    [Fact]
    public async Task The_annotation_of_another_tool_is_kept_and_causes_no_conflict()
    {
        string? tag = await WriteAsync("", [1]);
        _server.Patch("secrets/shop.users.0", """{"metadata": {"annotations": {"backup": "done"}}}""");

        Assert.NotNull(await WriteAsync(tag!, [2]));
        Assert.Null(await WriteAsync(tag!, [3]));
        Assert.Equal("done", (string?)_server.Read("secrets/shop.users.0")["metadata"]!["annotations"]!["backup"]);
        Assert.Equal("shop", (string?)_server.Read("secrets/shop.users.0")["metadata"]!["labels"]!["grid.metadata"]);
    }

    [Fact]
    public async Task An_empty_object_of_an_operator_gets_the_value_and_the_label()
    {
        await _api.CreateAsync(Users with { Store = "other" }, [], Token);

        Assert.NotNull(await WriteAsync("", [1]));
        Assert.Equal("shop", (string?)_server.Read("secrets/shop.users.0")["metadata"]!["labels"]!["grid.metadata"]);
    }

    [Fact]
    public async Task A_corrupt_object_is_named()
    {
        await _api.CreateAsync(Names.OfMembers("grid"), new() { ["value"] = [1], ["heartbeat.edited"] = [1] }, Token);

        InvalidDataException failure = await Assert.ThrowsAsync<InvalidDataException>(() => CreateTable().ReadAllAsync(Token));
        Assert.StartsWith("The ConfigMap shop.members.grid is corrupt", failure.Message);
    }

    [Fact]
    public async Task A_write_does_not_recreate_a_deleted_value()
    {
        string? tag = await WriteAsync("", [1]);
        _server.DeleteAll();

        Assert.Null(await WriteAsync(tag!, [2]));
        Assert.Empty(_server.Paths);
    }

    [Fact]
    public async Task Heartbeats_rise_keep_the_version_and_end_with_their_silo()
    {
        KubernetesMembershipTable table = CreateTable();
        DateTime start = new(2030, 1, 1, 0, 0, 0, DateTimeKind.Utc);
        SiloAddress silo = SiloAddress.New(IPAddress.IPv6Loopback, 1, 7);
        MembershipEntry row = new() { SiloAddress = silo, Status = SiloStatus.Active, StartTime = start };
        Assert.True(await table.InsertRowAsync(row, (await table.ReadAllAsync(Token)).Version.Next(), Token));
        TableVersion version = (await table.ReadAllAsync(Token)).Version;

        foreach (int minutes in new[] { 2, 1 })
        {
            row.IAmAliveTime = start.AddMinutes(minutes);
            await table.UpdateIAmAliveAsync(row, Token);
        }

        Assert.Equal(start.AddMinutes(2).AddTicks(1), (await table.ReadAllAsync(Token)).Members.Single().Item1.IAmAliveTime);
        row.Status = SiloStatus.Dead;
        Assert.True(await table.UpdateRowAsync(row, version.VersionEtag, version.Next(), Token));
        Assert.False(await table.UpdateRowAsync(row, version.VersionEtag, version.Next(), Token));
        Assert.Equal(["tag", "value"], _server.Read(MembersPath)["binaryData"]!.AsObject().Select(static entry => entry.Key).Order());
    }

    [Fact]
    public async Task A_throttled_request_holds_back_the_others_until_the_given_time()
    {
        _server.Fault = http =>
        {
            _server.Fault = null;
            http.Response.StatusCode = StatusCodes.Status429TooManyRequests;
            http.Response.Headers.RetryAfter = "20";
            return Task.CompletedTask;
        };

        // The pause uses the fake clock and does not end, so both calls reach their own timeouts.
        TimeoutException first = await Assert.ThrowsAsync<TimeoutException>(() => Store.ReadAsync(Users, Token));
        _time.Advance(TimeSpan.FromSeconds(19));
        await Assert.ThrowsAsync<TimeoutException>(() => Store.ReadAsync(Users, Token));
        Assert.EndsWith("the API server is throttling requests", first.Message);
        Assert.Equal(1, _server.Requests);

        Task<string?> write = WriteAsync("", [1]);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.NotNull(await write);
    }

    [Theory]
    [InlineData(422, """{"kind": "Status", "message": "data: Too long"}""", "422 UnprocessableEntity, data: Too long")]
    [InlineData(502, "<html>Bad gateway</html>", "502 BadGateway")]
    [InlineData(503, "", "503 ServiceUnavailable")]
    public async Task An_error_names_its_cause_and_has_no_secret(int status, string body, string reason)
    {
        RespondWith(status, body);

        IOException failure = await Assert.ThrowsAsync<IOException>(
            () => _api.CreateAsync(Users, new() { ["value"] = Encoding.UTF8.GetBytes("secret") }, Token));

        Assert.Equal($"Failed to create the Secret shop.users.0 in the Kubernetes namespace test: {reason}", failure.Message);
        Assert.Null(failure.InnerException);
    }

    [Fact]
    public async Task A_starting_silo_waits_for_an_outage_but_not_for_a_permission()
    {
        RespondWith(StatusCodes.Status503ServiceUnavailable, "");
        Task starting = CreateTable().InitializeMembershipTableAsync(tryInitTableVersion: true, Token);
        await AdvanceUntilAsync(() => _server.Requests > 2);
        RespondWith(StatusCodes.Status403Forbidden, "{}");
        await AdvanceUntilAsync(() => starting.IsCompleted);

        Assert.Contains("Check the Role", (await Assert.ThrowsAsync<OrleansConfigurationException>(() => starting)).Message);

        Task AdvanceUntilAsync(Func<bool> condition) => Until.TrueAsync("the silo has retried", () =>
        {
            _time.Advance(TimeSpan.FromSeconds(2));
            return condition();
        });
    }

    private Task<string?> WriteAsync(string tag, byte[] value) => Store.TryWriteAsync(Users, tag, _ => new StoredChange(value, []), Token);

    private void RespondWith(int status, string body) => _server.Fault = http =>
    {
        http.Response.StatusCode = status;
        return http.Response.WriteAsync(body);
    };

    private KubernetesMembershipTable CreateTable() => new(
        Store,
        Names,
        Options.Create(new ClusterOptions { ClusterId = "grid" }),
        Options.Create(new ClusterMembershipOptions { MaxJoinAttemptTime = TimeSpan.FromDays(1) }),
        _time,
        NullLogger<KubernetesMembershipTable>.Instance);
}
