using System.Text.Json;
using Grid.Cluster.Tests.Stores;
using Grid.Server;
using Grid.Server.Configuration;
using Grid.Server.Stores;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Tests the doctor as a process, including its checks of real stores.</summary>
[Collection(FewProcesses.Name)]
public sealed class DoctorCommandTests
{
    /// <summary>Timeouts that are long enough for a machine that is busy with other tests.</summary>
    private const string RedisWithLongTimeouts = ",connectTimeout=30000,asyncTimeout=30000";

    [Fact]
    public async Task The_configuration_of_a_stopped_silo_is_checked_without_a_cluster()
    {
        using TemporaryDirectory home = new();
        int[] ports = Ports.Free(3);
        (int code, JsonElement answer) = await RunAsync(home, $$"""{ "Clustering": { "Provider": "Redis", "ConnectionString": "127.0.0.1:{{ports[2]}},connectTimeout=500" }, "Grid": { "Replicas": 2, "MinInSync": 1 } }""", $"--Silo:SiloPort={ports[0]}", $"--Silo:GatewayPort={ports[1]}", "--timeout", "1");
        Assert.Equal(ExitCode.Failed, code);
        Assert.Contains("drain.grace", Checks(answer));
        Assert.Contains("store.unreachable", Checks(answer));
        Assert.Contains("cluster.unreachable", Checks(answer));
    }

    [Fact]
    public async Task A_cluster_that_is_named_has_to_answer()
    {
        using TemporaryDirectory home = new();
        (int code, JsonElement answer) = await RunAsync(home, "{}", "--gateway", $"127.0.0.1:{Ports.Free(1)[0]}", "--timeout", "1");
        Assert.Equal(ExitCode.Failed, code);
        Assert.Contains(answer.GetProperty("findings").EnumerateArray(), finding => finding.GetProperty("check").GetString() == "cluster.unreachable" && finding.GetProperty("severity").GetString() == "Error");

        // The local defaults say nothing about that cluster.
        Assert.DoesNotContain("replicas.mininsync", Checks(answer));
    }

    [Fact]
    public async Task PostgreSql_reports_its_version_its_clock_and_that_it_is_not_a_standby()
    {
        using TemporaryDirectory home = new();
        await using PostgreSqlServer database = await PostgreSqlServer.StartAsync(home.Sub("database"));
        StoreExamination? store = await StoreExamination.AskAsync(new ClusteringSettings { Provider = ClusteringProvider.PostgreSql, ConnectionString = database.Connection }, TestContext.Current.CancellationToken);
        AssertSound(store, new Version(13, 0));

        await database.ExecuteAsync("ALTER ROLE grid SET default_transaction_read_only = on");
        CommandException refused = await Assert.ThrowsAsync<CommandException>(() => PostgreSqlStore.PrepareAsync(database.Connection + ";Pooling=false"));
        Assert.Contains("is read-only for this user", refused.Message, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Failed, refused.ExitCode);
    }

    [Fact]
    public async Task Redis_reports_its_version_its_clock_and_that_it_is_not_a_replica()
    {
        Assert.SkipUnless(RedisServer.IsInstalled, "redis-server is not installed.");
        using TemporaryDirectory home = new();
        await using RedisServer redis = await RedisServer.StartAsync(home.Sub("redis"));
        ClusteringSettings settings = new() { Provider = ClusteringProvider.Redis, ConnectionString = $"127.0.0.1:{redis.Port}{RedisWithLongTimeouts}" };
        StoreExamination? store = await StoreExamination.AskAsync(settings, TestContext.Current.CancellationToken);
        AssertSound(store, new Version(6, 0));
        Assert.NotEmpty(store!.Warnings);

        // A denied command is not a store failure, and another server in the list may be down, as after a failover.
        redis.Call("ACL", "SETUSER", "poor", "on", ">word", "~*", "&*", "+@all", "-info", "-config", "-time");
        redis.Call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
        StoreExamination? poor = await StoreExamination.AskAsync(new ClusteringSettings { Provider = ClusteringProvider.Redis, ConnectionString = $"127.0.0.1:{redis.Port},127.0.0.1:{Ports.Free(1)[0]},user=poor,password=word{RedisWithLongTimeouts}" }, TestContext.Current.CancellationToken);
        Assert.True(poor is { Problem: null, IsReplica: false }, poor?.Problem);
        Assert.Contains("does not expose its configuration", Assert.Single(poor!.Warnings), StringComparison.Ordinal);
        Assert.Contains((await StoreExamination.AskAsync(settings, TestContext.Current.CancellationToken))!.Warnings, static warning => warning.Contains("maxmemory-policy allkeys-lru", StringComparison.Ordinal));

        await RedisStore.CheckAsync(settings.ConnectionString);
        redis.Call("REPLICAOF", "127.0.0.1", "1");
        Assert.True((await StoreExamination.AskAsync(settings, TestContext.Current.CancellationToken))!.IsReplica);
        Assert.Contains("is a read-only replica", (await Assert.ThrowsAsync<CommandException>(() => RedisStore.CheckAsync(settings.ConnectionString))).Message, StringComparison.Ordinal);
    }

    private static void AssertSound(StoreExamination? store, Version least)
    {
        Assert.Null(store!.Problem);
        Assert.True(store.Version > least);
        Assert.False(store.IsReplica);
        Assert.InRange(Math.Abs(store.ClockAheadMs), 0, store.ClockUncertaintyMs + 50);
    }

    private static string?[] Checks(JsonElement answer) => [.. answer.GetProperty("findings").EnumerateArray().Select(finding => finding.GetProperty("check").GetString())];

    private static async Task<(int Code, JsonElement Answer)> RunAsync(TemporaryDirectory home, string json, params string[] arguments)
    {
        File.WriteAllText(Path.Combine(home.Sub("x"), "silo.json"), json);
        await using ChildProcess doctor = ChildProcess.Start(GridBinary.Path, ["doctor", "--json", .. arguments], home.Sub("x"));
        int code = await doctor.ExitAsync(TimeSpan.FromMinutes(1));
        return (code, JsonDocument.Parse(doctor.Output).RootElement);
    }
}
