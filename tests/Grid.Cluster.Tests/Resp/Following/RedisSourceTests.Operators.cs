using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Following;

/// <content>Tests what the operators of a source do while Grid follows it.</content>
public sealed partial class RedisSourceTests
{
    [Fact]
    public async Task A_source_behaves_as_if_it_had_no_follower()
    {
        const string Name = "harmless";
        await using RedisServer first = await StartAsync("first"), second = await StartAsync("second");

        // Port 0 refuses connections, so this replica stays detached.
        second.Call("REPLICAOF", "127.0.0.1", 0);
        await FollowAsync(Name, first.Port, [$"0={Name}"], nodes: $"127.0.0.1:{second.Port}");
        first.Call("SET", "a", 1);
        await UntilAppliedAsync(Name, first);
        Assert.Equal(0L, first.Call("WAIT", 1, 300));

        // Grid is the only replica, so the source would wait for ever.
        first.Call("FAILOVER");
        await Until.TrueAsync("the failover is aborted", () => Info(first, "master_failover_state") == "no-failover");

        first.Call("CONFIG", "SET", "min-replicas-to-write", 1);
        await UntilAsync(Name, "the link has left", static link => link.Error?.Contains("min-replicas-to-write") is true);
        await Until.TrueAsync("the source has no replica", () => Info(first, "connected_slaves") == "0");
        Assert.StartsWith("NOREPLICAS", Assert.Throws<InvalidOperationException>(() => first.Call("SET", "lost", 1)).Message);
        second.Call("REPLICAOF", "127.0.0.1", first.Port);
        await UntilAsync(Name, "the link is back", static link => link.State == FollowState.Streaming);
        first.Call("CONFIG", "SET", "min-replicas-to-write", 0);

        // The source takes the first replica in its list that has caught up, and a replica that reconnects goes to the end.
        second.Call("CLIENT", "KILL", "TYPE", "master");
        await Until.TrueAsync("Grid is first", () => Info(first, "slave1").Contains($"port={second.Port},state=online"));
        first.Call("FAILOVER");
        await Until.TrueAsync("the replica is promoted", () => Info(second, "role") == "master");
        second.Call("SET", "b", 1);
        await UntilAsync(Name, "the link follows the new primary", link => link.Detail.Contains($":{second.Port} at offset"));
        await UntilAppliedAsync(Name, second);
        Assert.Equal(["a", "b"], await KeysAsync(Name));

        // Only the follower's departure can end this wait.
        first.Kill();
        second.Call("CONFIG", "SET", "shutdown-timeout", 3600);
        Assert.ThrowsAny<IOException>(() => second.CallMany([["SET", "c", 1], ["SHUTDOWN"]]));
        await Until.TrueAsync("the source has exited", () => second.HasExited);
        await Links.StopLinkAsync(Name, force: true);
    }

    [Theory]
    [InlineData("psync")]
    [InlineData("scan")]
    public async Task Nothing_succeeds_while_a_promoted_replica_has_writes_that_Grid_lacks(string mode)
    {
        string name = $"split-{mode}";
        await using RedisServer old = await StartAsync("old"), promoted = await StartAsync("promoted");
        old.Call("CONFIG", "SET", "notify-keyspace-events", "AE");
        old.Call("SET", "before", 1);
        promoted.Call("REPLICAOF", "127.0.0.1", old.Port);
        await Until.TrueAsync("the replica has synced", () => Info(promoted, "master_link_status") == "up");
        string address = $"127.0.0.1:{promoted.Port}";
        await FollowAsync(name, old.Port, [$"0={name}"], mode: mode, nodes: address);

        promoted.CallMany([["REPLICAOF", "NO", "ONE"], ["SET", "after", 1]]);
        old.Call("PUBLISH", "channel", "advances only the old primary's stream");
        await Assert.ThrowsAsync<GridException>(() => Links.VerifyLinkAsync(name));
        await Assert.ThrowsAsync<GridException>(() => Links.PromoteLinkAsync(name, new PromoteRequest()));
        await UntilAsync(name, "status names it", link => link.State != FollowState.Streaming && link.Error?.Contains(address) is true);

        old.Kill();
        await UntilAsync(name, "the link follows the promoted replica", static link => link.State == FollowState.Streaming);
        FollowOutcome outcome = await Links.PromoteLinkAsync(name, new PromoteRequest());
        Assert.Contains(outcome.Notes, note => note.Contains($"127.0.0.1:{old.Port}", StringComparison.Ordinal));
        Assert.Equal(["after", "before"], await KeysAsync(name));
    }

    private Task UntilAppliedAsync(string name, RedisServer source) => UntilAsync(name, "Grid has all writes", link =>
        link.Detail.EndsWith($" at offset {Info(source, "master_repl_offset")}", StringComparison.Ordinal));
}
