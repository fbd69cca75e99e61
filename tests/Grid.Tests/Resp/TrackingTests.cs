using System.Text.RegularExpressions;
using Grid.Resp.Sessions;
using Grid.Storage.Retention;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>CLIENT TRACKING on change feeds that the test writes, for the databases 0 and 2.</summary>
public sealed class TrackingTests : IDisposable
{
    private const string All = ">2 $10 invalidate _";
    private const string ReadOfOtherDatabase = "EVAL \"redis.call('SELECT', 2) return redis.call('GET', KEYS[1])\" 1 a";

    private readonly RespRig _rig = new();
    private readonly ManualKeyFeed _feed = new();
    private readonly ManualKeyFeed _otherFeed = new();
    private readonly RespRig.Client _client;

    public TrackingTests()
    {
        _rig.Server.Tracking.Source = (keyspace, listener) =>
            (keyspace == "default" ? _feed : keyspace == "db2" ? _otherFeed : new ManualKeyFeed()).Open(listener);
        _client = _rig.Connect();
        _client.Call("HELLO 3");
    }

    public void Dispose()
    {
        _client.Session.Dispose();
        _rig.Dispose();
    }

    [Theory]
    [InlineData("ON", "GET a;MGET b c", "a b c")]
    [InlineData("ON", "SET a 1;INCR b", "")]
    [InlineData("ON", "MULTI;GET a;EXEC;MULTI;GET b;DISCARD", "a")]
    [InlineData("ON", "MULTI;GET a;SET a 1;EXEC", "a")]
    [InlineData("ON", "EVAL \"return 1\" 1 c", "c")]
    [InlineData("ON", "EVAL \"return redis.call('MGET', 'a', 'b')\" 0", "a b")]
    [InlineData("ON", "MULTI;EVAL_RO \"return redis.call('GET', 'b')\" 1 a;EXEC", "a b")]
    [InlineData("ON OPTIN", "EVAL \"return redis.call('GET', 'b')\" 0", "")]
    [InlineData("ON OPTIN", "GET a;CLIENT CACHING YES;GET b;GET c", "b")]
    [InlineData("ON OPTIN", "CLIENT CACHING YES;MULTI;GET a;GET b;EXEC;GET c", "a b")]
    [InlineData("ON OPTOUT", "GET a;CLIENT CACHING NO;GET b;GET c", "a c")]
    [InlineData("ON BCAST", "PING", "a a b c")]
    [InlineData("ON BCAST PREFIX b PREFIX c", "GET a", "b c")]
    public async Task A_change_is_reported_for_the_tracked_keys(string options, string commands, string keys)
    {
        RespRig.Client last = ConnectLast();
        Assert.Equal("+OK", _client.Call($"CLIENT TRACKING {options}"));
        _client.Call(commands.Split(';'));
        Change("a", "a", "b", "c", "z");
        await ReadAsync(last, Invalidation("z"));
        Assert.Equal(
            string.Join(' ', keys.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Invalidation)),
            _client.Read().Replace($" {Invalidation("z")}", "", StringComparison.Ordinal));
    }

    /// <summary>In the other order, the client would cache the reply and never get another invalidation.</summary>
    [Fact]
    public async Task An_invalidation_follows_the_reply_to_a_read_in_flight()
    {
        RespRig.Client last = ConnectLast();
        _client.Call("CLIENT TRACKING ON");
        _client.Send("GET a");
        Change("a", "z");
        await ReadAsync(last, Invalidation("z"));
        Assert.Equal("", _client.Read());
        _rig.RunAll();
        Assert.Equal($"_ {Invalidation("a")}", _client.Read());
    }

    [Fact]
    public void A_clients_own_write_is_invalidated_before_its_reply()
    {
        _rig.LocalShards.UnionWith([0, 1, 2, 3]);
        Assert.Equal("+OK _", _client.Call("CLIENT TRACKING ON", "GET a"));
        _feed.Delay("a");
        Assert.Equal($"{Invalidation("a")} +OK", _client.Call("SET a 1"));
    }

    [Theory]
    [InlineData("ON", "SET b 1 NX", "+OK")]
    [InlineData("ON", "GET b", "_")]
    [InlineData("ON", "PING", "+PONG")]
    [InlineData("ON", "EVAL \"return 1\" 0", ":1")]
    [InlineData("ON NOLOOP", "INCR b", ":1")]
    [InlineData("ON BCAST", "SET b 1 NX", "+OK")]
    public void A_reply_waits_for_the_invalidations_of_earlier_writes(string options, string command, string reply)
    {
        _client.Call($"CLIENT TRACKING {options}", "GET a");
        _feed.Delay("a");
        _feed.Pause();
        Assert.Equal("", _client.Call(command));
        _feed.Resume();
        Assert.Equal($"{Invalidation("a")} {reply}", _client.Read());
    }

    [Fact]
    public void A_message_waits_for_the_invalidations_of_earlier_writes()
    {
        _client.Call("CLIENT TRACKING ON", "GET a", "SUBSCRIBE c");
        _feed.Delay("a");
        _rig.Connect().Call("PUBLISH c m");
        Assert.Equal($"{Invalidation("a")} >3 $7 message $1 c $1 m", _client.Read());
    }

    [Fact]
    public void A_catch_up_covers_only_the_replies_that_were_complete_when_it_began()
    {
        _client.Call("CLIENT TRACKING ON", "GET a");
        _feed.Pause();
        _client.Call("INCR b", "INCR c");
        _feed.Delay("a");
        _feed.Resume();
        Assert.Equal($":1 {Invalidation("a")} :1", _client.Read());
    }

    [Fact]
    public void An_invalidation_is_repeated_between_a_read_and_the_next_reply()
    {
        _client.Call("CLIENT TRACKING ON", "GET a");
        _client.Send("INCR b", "GET a", "INCR c");
        _rig.Run("INCR c");
        _rig.Run("GET a");
        _feed.Delay("a");
        Assert.Equal($"{Invalidation("a")} :1 _ {Invalidation("a")} :1", _client.Call());
    }

    [Fact]
    public void Only_replies_with_data_catch_up_and_only_with_the_shards_that_the_client_has_used()
    {
        _client.Call("CLIENT TRACKING ON OPTIN", "GET b", "CLIENT CACHING YES", "GET a");
        _feed.CatchUps.Clear();
        _client.Call("CLIENT CACHING YES", "MULTI", "GET c", "EXEC");
        Assert.Equal(["1 3"], _feed.CatchUps);
    }

    [Theory]
    [InlineData("ON")]
    [InlineData("ON BCAST")]
    public void A_shard_that_does_not_respond_costs_the_cache_once(string options)
    {
        _client.Call($"CLIENT TRACKING {options}", "GET a");
        _feed.Responds = false;
        Assert.Equal($"{All} +PONG +PONG", _client.Call("PING", "PING"));
        Assert.Equal($"{All} _ {Invalidation("a")}", _client.Call("GET a"));
    }

    [Fact]
    public void Turning_tracking_off_releases_the_replies_after_their_invalidations()
    {
        _client.Call("CLIENT TRACKING ON", "GET a");
        _feed.Delay("a");
        _feed.Pause();
        Assert.Equal("", _client.Call("INCR b", "CLIENT TRACKING OFF", "PING"));
        _feed.Resume();
        Assert.Equal($"{Invalidation("a")} :1 +OK +PONG", _client.Read());
    }

    [Theory]
    [InlineData("ON NOLOOP", true)]
    [InlineData("ON NOLOOP", false)]
    [InlineData("ON BCAST NOLOOP", true)]
    [InlineData("ON BCAST NOLOOP", false)]
    public void Noloop_leaves_out_only_the_clients_own_changes(string options, bool precedesReply)
    {
        _client.Call($"CLIENT TRACKING {options}", "GET a");
        _client.Send("INCR a");
        _rig.Calls[0].WrittenVersion = 7;
        _feed.Delay("a", version: 7);
        if (precedesReply)
            _feed.Report();
        Assert.Equal(":1", _client.Call());

        // The client may cache the value that it has written, so a concurrent change must also follow the reply.
        _client.Send("INCR a");
        _rig.Calls[0].WrittenVersion = 8;
        _feed.Delay("a", version: 8);
        _feed.Delay("a", version: 9);
        if (precedesReply)
            _feed.Report();
        Assert.Equal($"{Invalidation("a")} :2 {Invalidation("a")}", _client.Call());
    }

    [Fact]
    public async Task A_gap_in_the_feed_invalidates_all_keys_and_its_failure_closes_the_connection()
    {
        _client.Call("CLIENT TRACKING ON", "GET a");
        _feed.Listener.OnGap();
        await ReadAsync(_client, All);
        _feed.Listener.OnFailed();
        await UntilAsync(() => _client.IsClosed);
    }

    [Theory]
    [InlineData("SELECT 1;GET a")]
    [InlineData("EVAL \"redis.call('SELECT', 1) return redis.call('GET', 'a')\" 0")]
    public async Task A_cache_that_precedes_the_feed_of_its_database_is_invalidated(string commands)
    {
        TaskCompletionSource started = new();
        _client.Call("CLIENT TRACKING ON");
        _rig.Server.Tracking.Source = (_, listener) => new ManualKeyFeed { Started = started.Task }.Open(listener);
        _client.Call(commands.Split(';'));
        started.SetResult();
        string output = "";
        await UntilAsync(() => (output += _client.Read()).Contains("$1 a", StringComparison.Ordinal));
        Assert.Matches($"^{Regex.Escape(All)} ?_ {Regex.Escape(Invalidation("a"))}$", output);
    }

    [Theory]
    [InlineData("ON", ReadOfOtherDatabase)]
    [InlineData("ON", $"MULTI;{ReadOfOtherDatabase};EXEC")]
    [InlineData("ON", "MULTI;SELECT 2;GET a;SELECT 0;EXEC")]
    [InlineData("ON BCAST", "PING")]
    public async Task A_change_in_another_database_is_reported(string options, string commands)
    {
        ConnectLast(database: 2);
        Assert.DoesNotContain("invalidate", _client.Call([$"CLIENT TRACKING {options}", .. commands.Split(';')]), StringComparison.Ordinal);
        _otherFeed.Delay("a");
        _otherFeed.Report();
        await ReadAsync(_client, Invalidation("a"));
    }

    [Fact]
    public async Task A_key_that_may_have_changed_while_its_script_ran_is_invalidated_after_the_reply()
    {
        RespRig.Client last = ConnectLast();
        _client.Call("CLIENT TRACKING ON");
        _client.Send("EVAL \"return #redis.call('MGET', 'a', 'b')\" 0");
        Change("a", "z");
        await ReadAsync(last, Invalidation("z"));
        Assert.Equal($":2 {Invalidation("a")}", _client.Call());
    }

    [Theory]
    [InlineData(ReadOfOtherDatabase, "_ >2 $10 invalidate *1 $1 a")]
    [InlineData("EVAL \"for i = 1, 9 do redis.call('GET', string.rep(i, 32768)) end\" 0", $"_ {All}")]
    [InlineData("EVAL \"return redis.call('DBSIZE')\" 0", $":0 {All}")]
    [InlineData("EVAL \"return redis.error_reply('NO way')\" 0", "-NO way")]
    public void A_scripts_keys_are_invalidated_at_once_if_they_are_listed_or_too_many_or_their_feed_is_new(string script, string expected) =>
        Assert.Equal($"+OK {expected}", _client.Call("CLIENT TRACKING ON", script));

    [Fact]
    public void A_broadcast_invalidates_a_script_that_reads_a_database_that_it_leaves_out()
    {
        _rig.SetUsers("ada default=read,scan db2=read");
        Assert.Equal($"+OK +OK _ {All}", _client.Call("AUTH ada ada", "CLIENT TRACKING ON BCAST", ReadOfOtherDatabase));
    }

    [Theory]
    [InlineData("MOVE a 2", ">2 $10 invalidate *1 $1 a :0")]
    [InlineData("COPY b a DB 2", ">2 $10 invalidate *1 $1 a :0")]
    [InlineData("SWAPDB 0 2", ">2 $10 invalidate *1 $1 a +OK")]
    public void A_clients_own_write_to_another_database_is_invalidated_before_its_reply(string write, string expected)
    {
        _client.Call("CLIENT TRACKING ON", "SELECT 2", "GET a", "SELECT 0");
        _otherFeed.Delay("a");
        Assert.Equal(expected, _client.Call(write));
    }

    [Fact]
    public async Task Invalidations_are_redirected_to_another_silo()
    {
        using RespRig other = new(joins: _rig);
        RespRig.Client receiver = other.Connect();
        receiver.Call("SUBSCRIBE __redis__:invalidate");
        Assert.StartsWith("-ERR The client ID", _client.Call("CLIENT TRACKING ON REDIRECT 1"), StringComparison.Ordinal);
        Assert.Equal("+OK _ _", _client.Call($"CLIENT TRACKING ON REDIRECT {receiver.Session.State.Id}", "GET a", "GET b"));
        TaskCompletionSource confirmed = new();
        other.Node.ResponseDelay = confirmed.Task;
        Change("a");
        await ReadAsync(receiver, "*3 $7 message $20 __redis__:invalidate *1 $1 a");

        // The receiver has the message, but replies wait until its silo has confirmed the delivery.
        Assert.Equal("", _client.Call("GET c"));
        confirmed.SetResult();
        await ReadAsync(_client, "_");

        _feed.Delay("c");
        _client.Send("PING");
        await ReadAsync(_client, "+PONG");
        Assert.Equal("*3 $7 message $20 __redis__:invalidate *1 $1 c", receiver.Read());

        other.Server.Clients.Remove(receiver.Session);
        Change("b");
        await ReadAsync(_client, $">2 $21 tracking-redir-broken :{receiver.Session.State.Id}");

        _rig.Node.HasSuspendedSilos = true;
        _client.Send("GET c");
        _rig.RunAll();
        await ReadAsync(_client, "_");
        Change("c");
        await UntilAsync(() => _client.IsClosed);
    }

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(1 << 30)]
    public void The_oldest_keys_are_evicted_at_the_memory_limit(int budget)
    {
        TrackedKeys keys = new(new RetentionBudget("keys", budget));
        Tracker tracker = new(_client.Session, new TrackingOptions(), static (_, _) => Task.FromResult(true));
        byte[] key = new byte[64 << 10];
        int added = 0;
        for (; !keys.TryEvict(out byte[] evicted, out IReadOnlyCollection<Tracker> readers) || !IsFirst(evicted, readers); added++)
        {
            Assert.InRange(added, 0, Math.Min(budget, TrackedKeys.MaxBytes) / key.Length);
            BitConverter.TryWriteBytes(key, added);
            keys.Add(key, tracker);
        }

        bool IsFirst(byte[] evicted, IReadOnlyCollection<Tracker> readers) => BitConverter.ToInt32(evicted) == 0 && readers.Single() == tracker;
    }

    [Fact]
    public void A_broadcast_needs_the_permission_to_scan()
    {
        _rig.SetUsers("reader read:*");
        Assert.StartsWith("+OK -NOPERM", _client.Call("AUTH reader reader", "CLIENT TRACKING ON BCAST"), StringComparison.Ordinal);
    }

    private static string Invalidation(string key) => $">2 $10 invalidate *1 ${key.Length} {key}";

    private static async Task ReadAsync(RespRig.Client client, string expected)
    {
        string output = "";
        await UntilAsync(() => (output = client.Read()).Length > 0);
        Assert.Equal(expected, output);
    }

    private static async Task UntilAsync(Func<bool> isDone)
    {
        for (int poll = 0; !isDone(); poll++)
        {
            Assert.True(poll < 30_000);
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Connects a client that tracks only the key z, whose invalidation shows that the earlier changes have been handled.</summary>
    private RespRig.Client ConnectLast(int database = 0)
    {
        RespRig.Client last = _rig.Connect();
        last.Call("HELLO 3", $"SELECT {database}", "CLIENT TRACKING ON", "GET z");
        return last;
    }

    private void Change(params string[] keys)
    {
        Array.ForEach(keys, key => _feed.Delay(key));
        _feed.Report();
    }
}
