using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Following.Psync;
using Xunit;

namespace Grid.Tests.Psync;

/// <summary>How a link treats the servers of its source: those that it must not affect, and those that it does not follow.</summary>
public sealed class SourceServersTests
{
    private const string Primary = "redis_version:8.0.0 role:master master_replid:ours run_id:first db0:keys=1 repl_backlog_size:99000000";
    private const string Replica = "role:slave master_replid:ours master_link_status:up";
    private const string Real = "slave0:ip=10.0.0.2,port=6379,state=online,offset=9,lag=0";
    private const string Stalled = "slave0:ip=10.0.0.2,port=6379,state=online,offset=9,lag=11";
    private const string Follower = "slave1:ip=10.0.0.9,port=0,state=online,offset=0,lag=0";
    private const string SecondFollower = "slave2:ip=10.0.0.8,port=0,state=online,offset=0,lag=0";
    private const string FailingOver = "master_failover_state:waiting-for-sync";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, $"{Real} {Follower}", true, false)]
    [InlineData(1, $"{Stalled} {Follower}", true, true)]
    [InlineData(1, $"{Follower} {SecondFollower}", true, true)]
    [InlineData(2, $"{Real} {Follower}", true, true)]
    [InlineData(2, Real, false, true)]
    [InlineData(3, $"{Real} {Follower}", true, false)]
    public void A_follower_leaves_only_if_it_would_complete_the_write_quorum(int needed, string replicas, bool isAttached, bool leaves) =>
        Assert.Equal(leaves, new WriteQuorum(needed, MaxLagSeconds: 10).DependsOnFollowers(InfoOf(replicas), isAttached));

    [Theory]
    [InlineData(Follower, Follower, "+OK\r\n", true, false)]
    [InlineData(Follower, Follower, "-NOPERM\r\n", true, true)]
    [InlineData(Real, Follower, "+OK\r\n", false, true)]
    [InlineData(Real, Real, "+OK\r\n", false, false)]
    public async Task Only_a_failover_that_Grid_has_made_possible_is_aborted(
        string before, string now, string reply, bool aborts, bool warns)
    {
        using ScriptedServer server = new(("FAILOVER", reply));
        using SourceConnection connection = await SourceConnection.OpenAsync(SettingsOf(server), server.Address, Token);
        ReplicaGuard guard = new();
        Assert.Null(await guard.FindObstacleAsync(connection, InfoOf(before), isAttached: true, Token));
        string? obstacle = await guard.FindObstacleAsync(connection, InfoOf($"{now} {FailingOver}"), isAttached: true, Token);
        Assert.Equal(aborts, server.Commands.Contains("FAILOVER ABORT"));
        Assert.Equal(warns, obstacle is not null);
    }

    [Theory]
    [InlineData("", "+OK\r\n", "REPLCONF ACK 0")]
    [InlineData("0-16383", "-ERR Unrecognized REPLCONF option\r\n", "REPLCONF ACK 0")]
    [InlineData("0-16383", "+OK\r\n", "REPLCONF version 7.2.0 ACK 0")]
    public async Task A_heartbeat_has_no_offset_and_keeps_a_Valkey_cluster_from_waiting_for_one(
        string slots, string reply, string heartbeat)
    {
        using ScriptedServer server = new(
            ("INFO", ScriptedServer.Bulk("master_repl_offset:100")),
            ("CLUSTER", ScriptedServer.Bulk("a source:7000@1 myself,master - 0 0 1 connected 0-16383")),
            ("REPLCONF", reply),
            ("PSYNC", "+FULLRESYNC id 100\r\n"));
        SourcePrimary primary = new(server.Address, slots);
        SourceLayout layout = new(SettingsOf(server), [new SourcePrimary(new SourceAddress("source", 7000), slots)], [], new Version());
        using ReplicaLink link = await ReplicaLink.OpenAsync(layout, primary, static _ => null, Token);
        await link.AcknowledgeAsync(offset: 100, Token);
        string? sent;
        while ((sent = server.Commands.FirstOrDefault(static command => command.Contains(" ACK "))) is null)
            await Task.Delay(5, Token);
        Assert.Equal(heartbeat, sent);
    }

    [Theory]
    [InlineData(Replica, false)]
    [InlineData("role:slave master_replid:old master_link_status:down", false)]
    [InlineData("role:master master_replid:new master_replid2:0000", false)]
    [InlineData("role:master master_replid:new run_id:first db0:keys=1", false)]
    [InlineData("role:master master_replid:new master_replid2:ours", true)]
    [InlineData("role:master master_replid:new master_replid2:0000 db0:keys=1", true)]
    [InlineData("role:slave master_replid:new master_link_status:up", true)]
    public async Task No_server_is_followed_while_another_may_have_newer_writes(string otherInfo, bool isRefused)
    {
        using ScriptedServer first = Serve(Primary), other = Serve(otherInfo);
        Exception? failure = await Record.ExceptionAsync(
            () => SourceLayout.FindAsync(SettingsOf(first, other), [], static info => info.ReplicationId == "ours", Token));
        Assert.Equal(isRefused, failure is not null);
        Assert.True(failure is null || failure.Message.StartsWith($"{other.Address} ", StringComparison.Ordinal), failure?.Message);
    }

    [Fact]
    public async Task A_node_of_a_cluster_that_claims_slots_behind_the_back_of_the_primaries_is_a_conflict()
    {
        using ScriptedServer promoted = Serve(
            "role:master cluster_enabled:1", ("CLUSTER", ScriptedServer.Bulk("b :7001@1 myself,master - 0 0 2 connected 0-16383")));
        string nodes = $"a :7000@1 myself,master - 0 0 1 connected 0-16383\nb {promoted.Address}@1 slave,fail? a 0 0 1 disconnected";
        using ScriptedServer stale = Serve("role:master cluster_enabled:1", ("CLUSTER", ScriptedServer.Bulk(nodes)));
        SourceLayout layout = await SourceLayout.FindAsync(SettingsOf(stale), [], static _ => false, Token);
        IOException conflict = await Assert.ThrowsAsync<IOException>(() => SourcePeers.ConfirmAsync(layout, TimeProvider.System, Token));
        Assert.StartsWith($"{promoted.Address} ", conflict.Message);
    }

    [Theory]
    [InlineData("redis_mode", "+OK\r\n")]
    [InlineData("server_mode", "-ERR AUTH called without any password configured\r\n")]
    public async Task A_Sentinel_is_refused_with_the_address_of_its_primary(string field, string login)
    {
        using ScriptedServer sentinel = Serve($"{field}:sentinel master0:name=shop,status=ok,address=10.0.0.1:6379", ("AUTH", login));
        Exception? failure = await Record.ExceptionAsync(() => CheckAsync(sentinel));
        Assert.Contains("is a Sentinel, which has no data. It monitors shop at 10.0.0.1:6379.", failure?.Message);
    }

    [Theory]
    [InlineData("AUTH", "-WRONGPASS\r\n", true)]
    [InlineData("REPLCONF", "-NOPERM\r\n", true)]
    [InlineData("REPLCONF", "-LOADING\r\n", false)]
    public async Task The_login_of_every_listed_server_is_checked(string command, string reply, bool isProblem)
    {
        using ScriptedServer primary = Serve(Primary), replica = Serve(Replica, (command, reply));
        FollowCheck check = await CheckAsync(primary, replica);
        Assert.Contains($"{replica.Address}", Assert.Single(isProblem ? check.Problems : check.Warnings));
        Assert.Empty(isProblem ? check.Warnings : check.Problems);
    }

    [Theory]
    [InlineData("module:name=vectorset,ver=1", null)]
    [InlineData("module:name=vectorset,ver=1 module:name=search,ver=1", "the modules search.")]
    [InlineData(Follower, null)]
    [InlineData(Real, "does not list")]
    public async Task The_check_warns_only_about_what_the_operator_can_change(string info, string? warning)
    {
        using ScriptedServer primary = Serve($"{Primary} {info}");
        string[] warnings = (await CheckAsync(primary)).Warnings;
        Assert.Equal(warning is null ? 0 : 1, warnings.Length);
        Assert.All(warnings, found => Assert.Contains(warning!, found));
    }

    [Theory]
    [InlineData("write", 1, "copies the keys")]
    [InlineData("write movablekeys", 0, "copies the keys")]
    [InlineData("write", 0, "cannot apply")]
    [InlineData("write module", 1, "cannot apply")]
    public async Task The_check_predicts_what_happens_at_a_write_that_Grid_lacks(string flags, int firstKey, string prediction)
    {
        string description = $"*1\r\n*4\r\n+newer\r\n:-2\r\n{ScriptedServer.Words(flags.Split(' '))}:{firstKey}\r\n";
        using ScriptedServer primary = Serve($"{Primary} cmdstat_newer:calls=1,failed_calls=0", ("COMMAND", description));
        Assert.Contains(prediction, Assert.Single((await CheckAsync(primary)).Warnings));
    }

    private static SourceInfo InfoOf(string fields) => new(fields.Replace(' ', '\n'));

    private static ScriptedServer Serve(string info, params (string Command, string Reply)[] replies) => new(
    [
        ("INFO", ScriptedServer.Bulk(info.Replace(' ', '\n'))),
        ("PSYNC", "-ERR wrong number of arguments\r\n"),
        ("SCAN", $"*2\r\n{ScriptedServer.Bulk("0")}*0\r\n"),
        .. replies,
    ]);

    private static SourceSettings SettingsOf(params ScriptedServer[] servers) => new(new FollowLink
    {
        Source = $"redis://{servers[0].Address}",
        Options = { ["databases"] = "0=a", ["nodes"] = string.Join(',', servers.Skip(1).Select(static server => server.Address)) },
        Secrets = { ["password"] = "secret" },
    });

    private static async Task<FollowCheck> CheckAsync(params ScriptedServer[] servers)
    {
        SourceLayout layout = await SourceLayout.FindAsync(SettingsOf(servers), [], static _ => false, Token);
        return await new SourceCheck(layout, requestedMode: null).RunAsync(Token);
    }
}
