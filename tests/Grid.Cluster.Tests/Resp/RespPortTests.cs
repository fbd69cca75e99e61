using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Node.Copies;
using Grid.Silo.Events;
using Grid.Silo.Telemetry;
using Grid.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>A silo with a RESP port.</summary>
public sealed class RespSilo : IAsyncLifetime
{
    internal int Port { get; } = Ports.Free(1)[0];

    internal IHost Host { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Host = await EmbeddedHost.StartSiloAsync($"Grid:RespPort={Port}", "Grid:RespDatabases=1=orders");

    public async ValueTask DisposeAsync() => await EmbeddedHost.StopAsync(Host);
}

/// <summary>Tests the parts of the RESP port that need a silo: sockets, the Grid client and the change feed.</summary>
public sealed class RespPortTests(RespSilo silo) : IClassFixture<RespSilo>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Redis_clients_and_the_native_client_share_entries()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        IKeyspace orders = EmbeddedHost.GridOf(silo.Host).GetKeyspace("orders");
        await orders.SetAsync("native"u8, "1"u8, cancellationToken: Token);
        Assert.Equal("OK;1;OK;1;3", await client.CallAsync("SELECT 1", "GET native", "SET hello world", "LPUSH list x", "DBSIZE"));
        Assert.Equal("world", Encoding.UTF8.GetString((await orders.GetAsync("hello"u8, cancellationToken: Token))!));
        Assert.StartsWith("WRONGTYPE", await client.CallAsync("GET list"), StringComparison.Ordinal);
        Assert.Contains("db1:keys=3,expires=0", await client.CallAsync("INFO keyspace"), StringComparison.Ordinal);
        Assert.Contains("db1:keys=3,expires=0", await client.CallAsync("EVAL \"return redis.call('info')\" 1 hello"), StringComparison.Ordinal);
        Assert.Equal(["hello", "list", "native"], (await client.CallAsync("KEYS *")).Split(' ').Order());
        Assert.Equal("OK;0;nil;0", await client.CallAsync("FLUSHDB", "DBSIZE", "GET hello", "WAIT 1 1"));
    }

    [Fact]
    public async Task The_census_for_INFO_allocates_little_for_each_shard()
    {
        IKeyspace<string, string> keyspace = EmbeddedHost.GridOf(silo.Host).GetKeyspace<string, string>("census");
        KeyValuePair<string, string>[] entries = [.. Enumerable.Range(0, 100).Select(static i => KeyValuePair.Create($"{i}", "v"))];
        await keyspace.SetManyAsync(entries, cancellationToken: Token);
        CopyHost copies = silo.Host.Services.GetRequiredService<CopyHost>();
        OperationMeter operations = silo.Host.Services.GetRequiredService<OperationMeter>();
        long least = long.MaxValue;
        for (int i = 0; i < 5; i++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            List<KeyspaceReport> reports = KeyspaceCensus.Of(copies, operations, "census");
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
            Assert.Equal((100, 8), (reports[0].Entries, reports[0].Shares.Count));
        }

        Assert.InRange(least, 0, 4000);
    }

    [Fact]
    public async Task Redis_commands_keep_a_unique_index()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        IKeyspace<string, Queries.Member> members = EmbeddedHost.GridOf(silo.Host).GetKeyspace<string, Queries.Member>("orders");
        await members.CreateUniqueIndexAsync(m => m.Email, cancellationToken: Token);
        const string Ada = """'{"email":"ada"}'""";
        const string Bob = """'{"email":"bob"}'""";
        Assert.Equal("OK;OK;OK;OK;1", await client.CallAsync("SELECT 1", $"SET a {Ada}", "RENAME a b", $"SET c {Bob}", "HSET h email cy"));
        string[] writes =
        [
            $"SET d {Ada}", $"SET d {Ada} NX EX 10", $"SETNX d {Ada}", $"GETSET c {Ada}", $"APPEND d {Ada}",
            "SETRANGE c 10 ada", "COPY b d",
            $"MSET e {{}} d {Ada}", "HSET h email ada", "COPY h d", $"EVAL \"return redis.call('SET', KEYS[1], ARGV[1])\" 1 d {Ada}",
        ];
        foreach (string write in writes)
            Assert.StartsWith("UNIQUE ", await client.CallAsync(write), StringComparison.Ordinal);
        Assert.StartsWith(
            "OK;QUEUED;QUEUED;UNIQUE ", await client.CallAsync("MULTI", "DEL h", $"SET d {Ada}", "EXEC"), StringComparison.Ordinal);
        Assert.Equal("3;OK;OK;OK", await client.CallAsync("DBSIZE", "FLUSHDB", $"SET d {Ada}", "FLUSHDB"));
        await members.DropIndexAsync("email", Token);
    }

    [Fact]
    public async Task A_pipeline_that_is_written_before_it_is_read_completes()
    {
        // More than the port's output and all socket buffers hold together.
        const int Count = 110;
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        string text = new('x', 1 << 20);
        for (int i = 0; i < Count; i++)
            await client.SendAsync($"*2\r\n$4\r\nECHO\r\n${text.Length}\r\n{text}");
        for (int i = 0; i < Count; i++)
            Assert.Equal(text.Length, (await client.ReadAsync())?.Length);
    }

    [Fact]
    public async Task A_long_pipeline_and_a_large_value_arrive_intact()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        string large = string.Concat(Enumerable.Range(0, 500_000));
        Assert.Equal($"OK;{large}", await client.CallAsync($"*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n${large.Length}\r\n{large}", "GET large"));
        IEnumerable<int> numbers = Enumerable.Range(0, 5000);
        Assert.Equal(string.Join(';', numbers.Select(static i => 1 + (i / 50))), await client.CallAsync([.. numbers.Select(static i => $"INCR n{i % 50}")]));
    }

    [Fact]
    public async Task Pipelined_gets_see_the_connections_writes_and_never_go_back()
    {
        using RespClient reader = await RespClient.ConnectAsync(silo.Port), writer = await RespClient.ConnectAsync(silo.Port);
        await writer.CallAsync("SET rising 0");
        string[] gets = [.. Enumerable.Repeat("GET rising", 40)];
        for (int round = 0; round < 50; round++)
        {
            Task writing = writer.CallAsync([.. Enumerable.Repeat("INCR rising", 20)]);
            string[] replies = (await reader.CallAsync([.. gets, $"SET own {round}", .. gets, "GET own"])).Split(';');
            int[] seen = [.. replies[..^1].Where(static reply => reply != "OK").Select(int.Parse)];
            Assert.Equal(seen.Order(), seen);
            Assert.InRange(seen[0], 20 * round, 20 * (round + 1));
            Assert.Equal($"{round}", replies[^1]);
            await writing;
        }
    }

    [Fact]
    public async Task A_blocked_pop_takes_nothing_after_its_client_has_left()
    {
        using RespClient pusher = await RespClient.ConnectAsync(silo.Port), waiter = await RespClient.ConnectAsync(silo.Port);
        using (RespClient leaver = await RespClient.ConnectAsync(silo.Port))
        {
            await leaver.SendAsync("BLPOP jobs 0");
            await pusher.WaitForBlockedAsync(1);
        }

        await pusher.WaitForBlockedAsync(0);
        await waiter.SendAsync("BLPOP a b c jobs 0", "LLEN jobs");
        await pusher.WaitForBlockedAsync(1);
        await pusher.CallAsync("RPUSH jobs first second");
        Assert.Equal(("jobs first", "1"), (await waiter.ReadAsync(), await waiter.ReadAsync()));
        Assert.Equal("nil", await waiter.CallAsync("BLPOP empty 0.001"));
    }

    [Fact]
    public async Task A_swap_wakes_blocked_clients_and_shows_in_the_keyspaces()
    {
        using RespClient worker = await RespClient.ConnectAsync(silo.Port), client = await RespClient.ConnectAsync(silo.Port);
        await worker.CallAsync("SELECT 5");
        await worker.SendAsync("BLPOP jobs 0");
        await client.WaitForBlockedAsync(1);
        Assert.Equal("OK;1;OK;OK", await client.CallAsync("SELECT 6", "RPUSH jobs x", "SET color green", "SWAPDB 5 6"));
        Assert.Equal("jobs x", await worker.ReadAsync());
        Assert.Equal("green"u8.ToArray(), await EmbeddedHost.GridOf(silo.Host).GetKeyspace("db5").GetAsync("color"u8, cancellationToken: Token));
    }

    [Fact]
    public async Task Redis_loads_the_file_that_its_client_downloads()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        const string Library = "\"#!lua name=saved\\nredis.register_function('seven', function() return 7 end)\"";
        Assert.Equal("OK;OK;2;saved", await client.CallAsync("SELECT 7", "SET text v", "RPUSH list x y", $"FUNCTION LOAD {Library}"));
        using TemporaryDirectory home = new();
        string folder = home.Sub("redis");
        await using ChildProcess download = ChildProcess.Start(Tool.Need("redis-cli"), ["-p", $"{silo.Port}", "--rdb", "dump.rdb"], folder);
        Assert.Equal(0, await download.ExitAsync(Until.Limit));
        await using RedisServer redis = await RedisServer.StartAsync(folder);
        redis.Call("SELECT", 7);
        Assert.Equal("2 2 7", $"{redis.Call("DBSIZE")} {redis.Call("LLEN", "list")} {redis.Call("FCALL", "seven", 0)}");
    }

    [Fact]
    public async Task A_command_that_need_not_wait_is_not_queued_behind_an_idle_client()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        using (RespClient reader = await RespClient.ConnectAsync(silo.Port), popper = await RespClient.ConnectAsync(silo.Port))
        {
            await client.CallAsync("XGROUP CREATE tasks g $ MKSTREAM", "XADD tasks 1-0 f v", "XREADGROUP GROUP g restarted STREAMS tasks >");
            await reader.SendAsync("XREADGROUP GROUP g idle BLOCK 0 STREAMS tasks >");
            await popper.SendAsync("BLPOP idle 0");
            await client.WaitForBlockedAsync(2);
            Assert.Contains("total_blocking_keys:2\r\ntotal_blocking_keys_on_nokey:1\r", await client.CallAsync("INFO clients"), StringComparison.Ordinal);
            Assert.Equal("tasks 1-0 f v", await client.CallAsync("XREADGROUP GROUP g restarted BLOCK 0 STREAMS tasks 0"));
            Assert.StartsWith("ERR", await client.CallAsync("XREADGROUP GROUP g other COUNT x BLOCK 0 STREAMS tasks >"), StringComparison.Ordinal);
            Assert.StartsWith("ERR", await client.CallAsync("BLMPOP 0 1 idle MIDDLE"), StringComparison.Ordinal);
        }

        await client.WaitForBlockedAsync(0);
    }

    [Fact]
    public async Task A_blocked_stream_read_returns_only_new_entries_or_can_be_unblocked()
    {
        using RespClient writer = await RespClient.ConnectAsync(silo.Port), reader = await RespClient.ConnectAsync(silo.Port);
        string id = await reader.CallAsync("CLIENT ID");
        await writer.CallAsync("XADD events 1-0 old 1");
        await reader.SendAsync("XREAD BLOCK 0 STREAMS events $");
        await writer.WaitForBlockedAsync(1);
        await writer.CallAsync("XADD events 2-0 new 2");
        Assert.Equal("events 2-0 new 2", await reader.ReadAsync());

        await reader.SendAsync("XREAD BLOCK 0 STREAMS events $");
        await writer.WaitForBlockedAsync(1);
        Assert.Equal("1", await writer.CallAsync($"CLIENT UNBLOCK {id} ERROR"));
        Assert.StartsWith("UNBLOCKED", await reader.ReadAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Keyspace_notifications_report_the_enabled_classes()
    {
        using RespClient writer = await RespClient.ConnectAsync(silo.Port), subscriber = await RespClient.ConnectAsync(silo.Port);
        await subscriber.CallAsync("PSUBSCRIBE __keyevent@2__:*");
        await writer.CallAsync("CONFIG SET notify-keyspace-events Eghx", "SELECT 2", "SET key 1", "DEL key", "HSET key f 1", "PEXPIRE key 1");
        foreach (string name in (string[])["del", "hset", "expire", "expired"])
            Assert.Equal($"pmessage __keyevent@2__:* __keyevent@2__:{name} key", await subscriber.ReadAsync());
        await writer.CallAsync("CONFIG SET notify-keyspace-events Eghxn");
        await writer.CallAsync("SET key 1", "SET key 2", "DEL key", "HSETEX key PX 1 FIELDS 1 f 1");
        foreach (string name in (string[])["new", "del", "new", "hset", "hexpire", "hexpired", "del"])
            Assert.Equal($"pmessage __keyevent@2__:* __keyevent@2__:{name} key", await subscriber.ReadAsync());
    }

    [Fact]
    public async Task A_script_that_outlasts_the_timeout_runs_once_and_in_order()
    {
        using RespClient slow = await RespClient.ConnectAsync(silo.Port);
        await slow.SendAsync("INCR runs", "EVAL 'repeat until os.clock() > 5.5 return redis.call(\"incr\", KEYS[1])' 1 runs", "INCR runs");
        Assert.Equal("1;2;3", $"{await slow.ReadAsync()};{await slow.ReadAsync()};{await slow.ReadAsync()}");
    }

    [Fact]
    public async Task A_protocol_error_is_reported_before_the_connection_closes()
    {
        using RespClient client = await RespClient.ConnectAsync(silo.Port);
        Assert.Equal("ERR Protocol error: invalid multibulk length", await client.CallAsync("*x"));
        Assert.Null(await client.ReadAsync());
    }
}
