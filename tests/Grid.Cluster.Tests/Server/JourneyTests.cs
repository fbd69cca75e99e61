using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>Follows a new user's steps at a small scale, using only the binary and no silo internals.</summary>
[Collection(FewProcesses.Name)]
public sealed class JourneyTests(OneSilo shared)
{
    private const int Shards = 8;
    private const int Products = 3000;
    private const int Sessions = 200;
    private const int Feeds = 3;
    private const int Entries = Products + Sessions + RedisSamples.Keys + Feeds;
    private static readonly TimeSpan WaitLimit = Until.Limit;

    [Fact]
    public async Task Data_of_a_redis_server_live_through_import_a_full_sync_under_load_and_a_killed_silo_and_go_back_to_a_redis_server()
    {
        Assert.True(RedisServer.IsInstalled, "This test needs redis-server: apt-get install redis-server lz4");
        using TemporaryDirectory home = new();
        await using RedisServer source = await RedisServer.StartAsync(home.Sub("source"));
        Fill(source);
        Assert.Equal("OK", source.Call("SAVE"));

        await using GridProcesses cluster = await GridProcesses.StartAsync(home.Sub("grid"), 3, $"--Grid:ShardCount={Shards}", "--Grid:BootstrapSilos=3", "--Grid:Rebalance=false", GridProcesses.NoFreezes);
        await cluster.UntilAsync("three silos have every shard, two of them each", WaitLimit, static status => status.Silos.Count == 3 && IsOnTwoEach(status));

        CommandOutcome imported = (await cluster.RunAsync("import", Path.Combine(source.Directory, "dump.rdb"), "--json")).Expect(0);
        Assert.Equal(Entries, imported.Json.GetProperty("written").GetInt64());
        Assert.Empty(imported.Json.GetProperty("skipped").EnumerateObject());
        await ExpectEqualCopiesAsync(cluster);

        await DropUnderLoadAsync(cluster);
        await ExpectEqualCopiesAsync(cluster);

        cluster.Silo(2).Kill();
        await cluster.UntilAsync("the killed silo's shards are served by the others", WaitLimit, status => status.Silos.Count == 2 && GridProcesses.IsWhole(status, copies: 2));
        await ExpectEqualCopiesAsync(cluster);

        string target = home.Sub("target");
        CommandOutcome exported = (await cluster.RunAsync("export", Path.Combine(target, "dump.rdb"), "--keyspace", "default", "--keyspace", "db3", "--json")).Expect(0);
        Assert.Equal(Entries, exported.Json.GetProperty("written").GetInt64());
        Assert.Equal(Shards, exported.Json.GetProperty("fromReplicas").GetInt32());
        await using RedisServer copy = await RedisServer.StartAsync(target);
        Assert.Equal(source.Call("DEBUG", "DIGEST"), copy.Call("DEBUG", "DIGEST"));
        ExpectSameExpiries(source, copy, database: 0);
        ExpectSameExpiries(source, copy, database: 3);
        Assert.Equal("-2\n1\n300", (await cluster.RunAsync("get", "set:16")).Expect(0).Output.Trim());
        Assert.Equal("hash:long\t(hash)", (await cluster.RunAsync("scan", "--prefix", "hash:lo")).Expect(0).Output.Trim());

        cluster.Silo(0).Terminate();
        Assert.Equal(0, await cluster.Silo(0).ExitAsync(WaitLimit));
    }

    [Fact]
    public async Task The_entry_commands_return_their_exit_codes()
    {
        GridProcesses cluster = await shared.StartedAsync();
        CommandOutcome missing = (await cluster.RunAsync("get", "greeting")).Expect(4);
        Assert.Contains("no key 'greeting'", missing.Errors);
        Assert.StartsWith("OK, version ", (await cluster.RunAsync("set", "greeting", "hello", "--ttl", "1h")).Expect(0).Output);
        Assert.Equal("hello", (await cluster.RunAsync("get", "greeting")).Expect(0).Output.Trim());
        CommandOutcome json = (await cluster.RunAsync("get", "greeting", "--json")).Expect(0);
        Assert.True(json.Json.GetProperty("expiresAt").GetDateTimeOffset() > DateTimeOffset.UtcNow);
        string version = json.Json.GetProperty("version").GetUInt64().ToString(CultureInfo.InvariantCulture);
        (await cluster.RunAsync("set", "greeting", "taken", "--if-absent")).Expect(4);
        (await cluster.RunAsync("set", "greeting", "0102ff", "--hex", "--if-version", version)).Expect(0);
        Assert.Equal("0102ff", (await cluster.RunAsync("get", "greeting", "--hex")).Expect(0).Output.Trim());
        Assert.Equal("greeting\t\\x01\\x02\\xff", (await cluster.RunAsync("scan", "--prefix", "greet")).Expect(0).Output.Trim());
        Assert.Equal("1 deleted", (await cluster.RunAsync("del", "greeting", "nobody")).Expect(0).Output.Trim());
        await cluster.Grid.GetKeyspace("totals").SetAsync("1"u8, """{"total":7}"""u8, cancellationToken: TestContext.Current.CancellationToken);
        Assert.StartsWith("total\tready\t1 items", (await cluster.RunAsync("index", "create", "-k", "totals", "total:number")).Expect(0).Output);
        Assert.Equal("1\t{\"total\":7}", (await cluster.RunAsync("query", "-k", "totals", "total > 5")).Expect(0).Output.Trim());
        await cluster.Grid.GetKeyspace("totals").ClearAsync(cancellationToken: TestContext.Current.CancellationToken);

        // A silo that takes a second to respond is omitted from the status, along with its primaries.
        CommandOutcome? status = null;
        await Until.AnswersAsync("the status shows a primary for every shard", async () => (status = await cluster.RunAsync("status", "--json")).ExitCode == 0, () => $"{status?.Output}{status?.Errors}");
        Assert.Contains("\"primary\"", status!.Output);

        ChildProcess second = cluster.Silo(cluster.StartSilo(sameAs: 0));
        Assert.Equal(1, await second.ExitAsync(WaitLimit));
        Assert.Contains("(Silo:SiloPort) is in use", second.Errors);
    }

    private static void Fill(RedisServer redis)
    {
        long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        Random random = new(1);
        List<object[]> commands = [];
        for (int i = 0; i < Products; i++)
        {
            string json = $$"""{"id":{{i}},"text":"{{new string((char)('a' + (i % 26)), random.Next(100, 2000))}}","price":{{random.Next(100_000)}}}""";
            commands.Add(i % 5 == 0 ? ["SET", $"product:{i}", json, "PXAT", now + 3_600_000 + i] : ["SET", $"product:{i}", json]);
        }

        // Each of these lists spans several pages of an export, which must not alternate with the pages of other shards.
        for (int i = 0; i < Feeds; i++)
            commands.Add(["RPUSH", $"feed:{i}", .. Enumerable.Range(0, 50).Select(static n => $"{n}".PadRight(50_000))]);
        commands.AddRange(RedisSamples.Collections(large: 1500));
        commands.Add(["SELECT", 3]);
        for (int i = 0; i < Sessions; i++)
            commands.Add(["SET", $"session:{i}", i * 1_000_003L, "PXAT", now + 7_200_000 + i]);
        redis.CallMany(commands);
    }

    /// <summary>Drops one replica on each silo under writes. Both recover through a full sync.</summary>
    private static async Task DropUnderLoadAsync(GridProcesses cluster)
    {
        await using SteadyLoad load = new(cluster.Grid);
        await load.GoesOnAsync();
        ClusterStatus before = await cluster.UntilAsync("every silo tells of its copies", WaitLimit, IsOnTwoEach);
        CopyStatus[] dropped = [.. before.Shards.Take(2).Select(shard => shard.Copies.First(copy => !copy.IsPrimary))];
        foreach (CopyStatus copy in dropped)
        {
            string silo = before.Silos.Single(known => known.Address == copy.Silo).Name;
            (await cluster.RunAsync("drop", copy.Shard.ToString(CultureInfo.InvariantCulture), silo)).Expect(0);
        }

        // The shard record alone may still list a copy that was just dropped.
        await cluster.UntilAsync("the dropped replicas are back under new names and in sync", WaitLimit, status =>
            IsOnTwoEach(status) && dropped.All(old => status.Shards[old.Shard].Copies.All(copy => copy.State == "Complete" && copy.CopyId != old.CopyId)));
        await load.GoesOnAsync();
        await load.StopAndFindAllAsync();
    }

    /// <summary>
    /// Returns whether every shard has exactly two copies. A primary may have asked both other silos for its one replica, and one then
    /// drops it.
    /// </summary>
    private static bool IsOnTwoEach(ClusterStatus status) => GridProcesses.IsWhole(status, copies: 2) && status.Shards.All(static shard => shard.Copies.Count == 2);

    private static async Task ExpectEqualCopiesAsync(GridProcesses cluster)
    {
        CommandOutcome digest = (await cluster.RunAsync("digest", "--json", "--wait", "30")).Expect(0);
        Assert.True(digest.Json.GetProperty("equal").GetBoolean());
        Assert.All(digest.Json.GetProperty("shards").EnumerateArray(), shard => Assert.Equal(2, shard.GetProperty("copies").GetArrayLength()));
    }

    /// <summary>Compares the expiry times, of which the digest covers only whether they exist.</summary>
    private static void ExpectSameExpiries(RedisServer source, RedisServer copy, int database)
    {
        Assert.Equal("OK", source.Call("SELECT", database));
        Assert.Equal("OK", copy.Call("SELECT", database));
        List<object[]> questions = [.. ((List<object?>)source.Call("KEYS", "*")!).Select(static key => new object[] { "PEXPIRETIME", key! })];
        Assert.Equal(source.CallMany(questions), copy.CallMany(questions));
    }
}
