using System.Text.RegularExpressions;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>The ports of two silos act as one server.</summary>
public sealed class OneServerTests : IDisposable
{
    private readonly RespRig _here = new();
    private readonly RespRig _there;
    private readonly RespRig.Client _near;
    private readonly RespRig.Client _far;

    public OneServerTests()
    {
        _there = new RespRig(joins: _here);
        (_near, _far) = (_here.Connect(), _there.Connect());
    }

    public void Dispose()
    {
        _here.Dispose();
        _there.Dispose();
    }

    [Theory]
    [InlineData("", "near far")]
    [InlineData("NAME far", "far")]
    [InlineData("NOT-NAME far", "near")]
    [InlineData("ID NEAR FAR", "near far")]
    [InlineData("ID NEAR FAR DB 2", "far")]
    [InlineData("SKIPME yes", "far")]
    [InlineData("TYPE pubsub", "")]
    [InlineData("MAXAGE 1", "")]
    public void The_client_list_covers_all_silos(string filters, string names)
    {
        _near.Call("CLIENT SETNAME near");
        _far.Call("CLIENT SETNAME far", "SELECT 2");
        filters = filters.Replace("NEAR", $"{_near.Session.State.Id}", StringComparison.Ordinal)
            .Replace("FAR", $"{_far.Session.State.Id}", StringComparison.Ordinal);
        Assert.Equal(names, string.Join(' ', Regex.Matches(_near.Call($"CLIENT LIST {filters}"), @" name=(\w+)").Select(static name => name.Groups[1])));
    }

    [Fact]
    public void A_client_of_another_silo_is_killed_and_the_caller_only_on_request()
    {
        Assert.Equal("-ERR syntax error", _near.Call("CLIENT KILL TYPE normal COLOR red"));
        Assert.False(_far.IsClosed);
        Assert.Equal(":1", _near.Call("CLIENT KILL TYPE normal"));
        Assert.Equal((false, true), (_near.IsClosed, _far.IsClosed));
        Assert.Equal(":1", _near.Call($"CLIENT KILL ID {_near.Session.State.Id} SKIPME no", "PING"));
        Assert.True(_near.IsClosed);
    }

    [Fact]
    public void The_last_setting_wins_on_all_silos_whatever_their_clocks()
    {
        _here.Time.AdvanceTo(_here.Time.NowMs + 60_000);
        Assert.Equal("+OK", _near.Call("CONFIG SET slowlog-log-slower-than 1 zset-max-ziplist-entries 7"));
        Assert.Equal("*2 $25 zset-max-listpack-entries $1 7", _far.Call("CONFIG GET zset-max-listpack-entries"));
        Assert.Equal("+OK", _far.Call("CONFIG SET slowlog-log-slower-than 2"));
        Assert.Equal((2, 2), (_here.Server.SlowLog.ThresholdMicroseconds, _there.Server.SlowLog.ThresholdMicroseconds));
    }

    [Fact]
    public async Task A_new_silo_adopts_the_settings()
    {
        _near.Call("CONFIG SET notify-keyspace-events Ex");
        using RespRig joined = new(joins: _here);
        await ConfigCommands.ExchangeAsync(joined.Server);
        Assert.Equal("*2 $22 notify-keyspace-events $2 xE", joined.Connect().Call("CONFIG GET notify-*"));
    }

    [Theory]
    [InlineData("CLIENT LIST")]
    [InlineData("CLIENT KILL ID 1")]
    [InlineData("CONFIG SET slowlog-max-len 1")]
    [InlineData("SLOWLOG LEN")]
    [InlineData("MONITOR")]
    public void A_silo_that_does_not_respond_is_an_error(string command)
    {
        _there.Node.IsSilent = true;
        Assert.StartsWith("-TRYAGAIN Silo s1 ", _near.Call(command), StringComparison.Ordinal);
    }

    [Fact]
    public void The_timeout_closes_idle_clients_on_all_silos_but_none_that_waits()
    {
        (RespRig.Client subscriber, RespRig.Client waiting) = (_there.Connect(), _there.Connect());
        subscriber.Call("SUBSCRIBE news");
        waiting.Send("GET a");
        Assert.Equal("+OK", _near.Call("CONFIG SET timeout 10"));
        Assert.Equal((false, false, false), ClosedAfter(seconds: 9));
        Assert.Equal((true, false, false), ClosedAfter(seconds: 20));
        _there.RunAll();
        Assert.Equal("$-1", waiting.Read());
        Assert.Equal((true, false, false), ClosedAfter(seconds: 9));
        Assert.Equal((true, false, true), ClosedAfter(seconds: 3));

        (bool, bool, bool) ClosedAfter(int seconds)
        {
            _there.Time.AdvanceTo(_there.Time.NowMs + (seconds * 1000));
            return (_far.IsClosed, subscriber.IsClosed, waiting.IsClosed);
        }
    }

    [Fact]
    public void Statistics_add_up_and_are_reset_everywhere()
    {
        _here.Node.Usage = new SiloUsage(10, 100, 5, Hits: 1, 0, 0, 0);
        _there.Node.Usage = new SiloUsage(30, 100, 5, Hits: 2, 0, 0, 0);
        _near.Call("SET a 1", "LPUSH a x");
        _far.Call("SET b 1", "NOSUCH", "GET", "SELECT 99", "EVAL 'return {err=\"MY_CODE text\"}' 0");
        HasFields("connected_clients:2", "used_memory:40", "maxmemory:200", "keyspace_hits:3", "number_of_cached_scripts:1", "grid_silos:2");
        HasFields("errorstat_WRONGTYPE:count=1", "errorstat_MY_CODE:count=1", "total_error_replies:5");
        HasFields(Counts("set", 2, 0, 0), Counts("lpush", 1, 0, 1), Counts("get", 0, 1, 0), Counts("select", 1, 0, 1));

        Assert.Matches(@"total\.allocated :40 .* overhead\.total :30 .* dataset\.bytes :10 ", _near.Call("MEMORY STATS"));

        Assert.Equal("+OK", _near.Call("CONFIG RESETSTAT"));
        _there.Node.Usage = new SiloUsage(30, LimitBytes: 0, 5, Hits: 6, 0, 0, 0);
        HasFields("total_commands_processed:1", "total_error_replies:0", "keyspace_hits:4", "maxmemory:0");

        _there.Node.IsSilent = true;
        HasFields("connected_clients:1", "grid_silos:1", "grid_silos_silent:1");

        static string Counts(string name, int calls, int rejected, int failed) =>
            $"cmdstat_{name}:calls={calls},usec=0,usec_per_call=0.00,rejected_calls={rejected},failed_calls={failed}";

        void HasFields(params string[] fields) =>
            Assert.Empty(fields.Except(_near.Call("INFO clients memory stats commandstats errorstats").Split(' ')));
    }

    [Fact]
    public void The_slow_log_has_the_latest_commands_of_all_silos()
    {
        _near.Call("CONFIG SET slowlog-log-slower-than 0", "SLOWLOG RESET");
        _there.Time.AdvanceTo(_there.Time.NowMs + 1000);
        _far.Call("INCR a");
        Assert.Contains("*1 $4 INCR", _near.Call("SLOWLOG GET 1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_monitor_sees_all_silos_but_no_credentials()
    {
        Assert.Equal("+OK", _near.Call("MONITOR"));
        _far.Call("SET a \"x\\n\\xff\"", "AUTH secret secret", "HELLO 2 AUTH secret secret", "HELLO secret", "CLIENT KILL ID 1");
        Assert.Equal(
            """+ "SET" "a" "x\n\xff" + "AUTH" "(redacted)" "(redacted)" + "HELLO" "2" "(redacted)" "(redacted)" "(redacted)" + "HELLO" "(redacted)" """.TrimEnd(),
            Regex.Replace(await PollAsync(), @"\d+\.\d{6} \[0 \]", ""));

        Assert.Equal("+RESET", _near.Call("RESET"));
        await UntilAsync(() => !_there.Server.Monitor.IsOn);
        Assert.Equal("", _near.Read());
    }

    [Fact]
    public async Task A_monitor_that_falls_behind_gets_an_error()
    {
        _near.Call("MONITOR");
        for (int i = 0; i <= MonitorFeed.MaxBytes / 50_000; i++)
            _far.Call($"ECHO {new string('x', 50_000)}");
        Assert.StartsWith("-LIMIT MONITOR has fallen", await PollAsync(), StringComparison.Ordinal);
        await UntilAsync(() => _near.IsClosed);
    }

    [Fact]
    public async Task A_monitor_shows_every_command_of_a_direct_run()
    {
        _there.LocalShards.Add(1);
        _near.Call("MONITOR");
        _far.Send("GET a", "GET e", "GET a");
        Assert.Equal([3], _there.DirectReads);
        Assert.Equal(3, Regex.Count(await PollAsync(), "\"GET\""));
    }

    [Fact]
    public async Task A_monitor_ends_with_its_permission()
    {
        _near.Call("MONITOR");
        _far.Call("GET a");
        _here.SetUsers("admin all:*");
        Assert.StartsWith("-NOPERM", await PollAsync(), StringComparison.Ordinal);
    }

    private async Task<string> PollAsync()
    {
        string output = "";
        await UntilAsync(() => (output = _near.Read()).Length > 0);
        return output;
    }

    private async Task UntilAsync(Func<bool> isDone)
    {
        for (int poll = 0; !isDone(); poll++)
        {
            Assert.True(poll < 30_000);
            _here.Time.AdvanceTo(_here.Time.NowMs + 50);
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }
    }
}
