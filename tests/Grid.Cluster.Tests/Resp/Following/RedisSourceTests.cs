using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Following.Psync;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Following;

/// <summary>Follows real servers. To use Valkey, set GRID_REDIS_SERVER to its path.</summary>
public sealed partial class RedisSourceTests(RespSilo silo) : IClassFixture<RespSilo>, IDisposable
{
    private const string Unreplicated = "redis.set_repl(redis.REPL_NONE); redis.call(unpack(ARGV))";

    private readonly TemporaryDirectory _home = new();

    private IFollowGrain Links => silo.Host.Services.GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0);

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task Random_writes_arrive_once_through_cuts_and_a_failover_of_a_compressing_source()
    {
        const string Name = "whole";
        await using RedisServer first = await StartAsync("first"), second = await StartAsync("second");
        using CompressingProxy proxy = new(first.Port);
        using RespClient grid = await RespClient.ConnectAsync(silo.Port);
        RandomWriter writer = new(seed: 1);
        second.Call("REPLICAOF", "127.0.0.1", first.Port);
        first.Call("FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('one', function() return 1 end)");
        first.Call(["RPUSH", "long", .. Enumerable.Range(0, 20_000).Cast<object>()]);
        await writer.WriteAsync(first.Port, steps: 100);
        await FollowAsync(Name, proxy.Port);

        Task writing = writer.WriteAsync(first.Port, steps: 300);
        for (int streams = 1; streams <= 2; streams++)
        {
            await UntilAsync(Name, "the link has connected", _ => proxy.CompressedStreams >= streams);
            Assert.Equal("0", await grid.CallAsync("EVAL_RO \"return redis.call('GET', 'from') + redis.call('GET', 'to')\" 0"));
            proxy.Cut(first.Port);
        }

        await writing;
        first.Call("FUNCTION", "LOAD", "#!lua name=two\nredis.register_function('two', function() return 2 end)");
        await UntilAppliedAsync(Name, first);

        // Grid could otherwise get an expiry that the promoted replica lacks, and would need a full sync.
        first.Call("CLIENT", "PAUSE", 600_000, "WRITE");
        await Until.TrueAsync("the replica has everything", () => Info(first, "master_repl_offset") == Info(second, "master_repl_offset"));
        second.Call("REPLICAOF", "NO", "ONE");
        first.Kill();
        proxy.Cut(second.Port);
        await writer.WriteAsync(second.Port, steps: 100);
        await UntilAppliedAsync(Name, second);

        writing = writer.WriteAsync(second.Port, steps: 150);
        Assert.Empty((await Links.VerifyLinkAsync(Name)).Details);
        await writing;
        Assert.Empty((await Links.VerifyLinkAsync(Name)).Details);
        Assert.Equal("0", Info(second, "sync_full"));
        Assert.StartsWith("READONLY", await grid.CallAsync("INCR to"), StringComparison.Ordinal);
        await Links.PromoteLinkAsync(Name, new PromoteRequest());
        Assert.Equal($"{writer.Transfers + 1};20000;1;2", await grid.CallAsync("INCR to", "LLEN long", "FCALL one 0", "FCALL two 0"));
    }

    [Fact]
    public async Task Verify_finds_differences_and_a_new_sync_removes_them_until_an_unknown_command_stops_the_link()
    {
        const string Name = "selected";
        await using RedisServer source = await StartAsync("source");
        source.Call("CONFIG", "SET", "repl-diskless-sync", "no");
        source.CallMany([["MSET", "gone", 1, "changed", 1, "expiring", 1], ["RPUSH", "list", 1, 2], ["PFADD", "visitors", 1]]);
        await FollowAsync(Name, source.Port, ["0=selected"]);
        foreach (string change in (string[])["DEL gone", "INCR changed", "EXPIRE expiring 900", "LMOVE list list LEFT RIGHT", "SET new 1"])
            source.Call(["EVAL", Unreplicated, 0, .. change.Split(' ')]);
        FollowComparison comparison = await Links.VerifyLinkAsync(Name);
        Assert.Equal(["changed", "expiring", "gone", "list", "new"], comparison.Details.Select(static detail => detail.Split('\'')[1]).Order());

        source.CallMany([["SWAPDB", 0, 1], ["SWAPDB", 0, 1]]);
        await UntilAsync(Name, "a second sync has begun", _ => Info(source, "sync_full") != "1");
        await UntilAsync(Name, "the sync has ended", static link => link.State == FollowState.Streaming);
        Assert.Equal(0, (await Links.VerifyLinkAsync(Name)).Different);

        // Without its description, Grid cannot copy the keys of a command.
        source.Call("ACL", "SETUSER", "default", "-command");
        source.CallMany([["FLUSHDB"], ["PFADD", "visitors", 1], ["SET", "before", 1], ["PFDEBUG", "TODENSE", "visitors"], ["SET", "after", 1]]);
        await UntilAsync(Name, "the link has stopped", static link => link.State == FollowState.Failed && link.Error!.Contains("PFDEBUG"));
        Assert.Equal(["before", "visitors"], await KeysAsync("selected"));
        await Links.StopLinkAsync(Name, force: false);
        source.Call("ACL", "SETUSER", "default", "+command");
        FollowCheck check = await Links.FollowAsync(new FollowRequest { Source = $"redis://127.0.0.1:{source.Port}", IsDryRun = true });
        Assert.Contains(check.Warnings, static warning => warning.Contains("PFDEBUG", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Without_PSYNC_keys_are_copied_and_the_promotion_repairs_what_was_not_notified()
    {
        const string Name = "scanned";
        await using RedisServer source = await StartAsync("source");
        source.Call("CONFIG", "SET", "notify-keyspace-events", "AE");
        source.Call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "&*", "+@all", "-psync", "-replconf");
        source.CallMany([["SET", "flushed", 1], ["SELECT", 1], ["SADD", "first", 1], ["SELECT", 0]]);
        await FollowAsync(Name, source.Port, ["0=scanned0", "1=scanned1"], login: "mover:secret@", mode: "scan");
        source.CallMany([["FLUSHDB"], ["SELECT", 1], ["RENAME", "first", "second"]]);
        await Until.AnswersAsync("the rename has arrived", async () => await KeysAsync("scanned1") is ["second"]);
        Assert.Equal(["flushed"], await KeysAsync("scanned0"));
        await Links.PromoteLinkAsync(Name, new PromoteRequest());
        Assert.Empty(await KeysAsync("scanned0"));
    }

    private static string Info(RedisServer server, string field) => new SourceInfo(Encoding.ASCII.GetString((byte[])server.Call("INFO")!))[field];

    private async Task<RedisServer> StartAsync(string name)
    {
        RedisServer server = await RedisServer.StartAsync(_home.Sub(name));
        server.Call("CONFIG", "SET", "repl-diskless-sync-delay", 0, "repl-backlog-size", "16mb", "repl-ping-replica-period", 3600);
        return server;
    }

    private async Task FollowAsync(
        string name, int port, string[]? databases = null, string login = "", string mode = "psync", string nodes = "")
    {
        FollowCheck check = await Links.FollowAsync(new FollowRequest
        {
            Name = name,
            Source = $"redis://{login}127.0.0.1:{port}",
            Keyspaces = databases ?? [],
            Options = new() { ["mode"] = mode, ["nodes"] = nodes },
        });
        Assert.Empty(check.Problems);
        await UntilAsync(name, "the link is streaming", static link => link.State == FollowState.Streaming);
    }

    /// <summary>Waits for a condition, and fails at once if the link stops instead.</summary>
    private async Task UntilAsync(string name, string what, Func<FollowStatus, bool> condition)
    {
        FollowStatus? link = null;
        await Until.AnswersAsync(what, IsMetAsync, () => $"{link}");

        async Task<bool> IsMetAsync()
        {
            link = (await Links.GetLinksAsync()).Single(one => one.Name == name);
            bool isMet = condition(link);
            Assert.True(isMet || link.State != FollowState.Failed, link.Error);
            return isMet;
        }
    }

    private async Task<string[]> KeysAsync(string keyspace)
    {
        List<string> keys = [];
        await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in EmbeddedHost.GridOf(silo.Host).GetKeyspace(keyspace)
            .ScanAsync(new ScanOptions { KeysOnly = true }, cancellationToken: TestContext.Current.CancellationToken))
        {
            keys.Add(Encoding.ASCII.GetString(entry.Key.Span));
        }

        return [.. keys.Order(StringComparer.Ordinal)];
    }
}
