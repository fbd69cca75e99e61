using Grid.Formats.Operations;
using Grid.Resp.Sessions;
using Grid.Silo;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests when a connection starts its commands, the order of its replies, and its limits.</summary>
public sealed class RespOrderTests : IDisposable
{
    private readonly RespRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void Commands_start_together_and_their_replies_keep_their_order()
    {
        RespRig.Client client = _rig.Connect();
        client.Send("SET a 1", "PING", "INCR b", "nonsense", "GET a", "ECHO x");
        Assert.Equal(["SET a", "INCR b", "GET a"], _rig.InFlight);

        _rig.Run("INCR b");
        Assert.Equal("", client.Read());
        _rig.Run("SET a");
        Assert.Equal("+OK +PONG :1 -ERR unknown command 'nonsense', with args beginning with:", client.Read());
        _rig.Run("GET a");
        Assert.Equal("$1 1 $1 x", client.Read());
    }

    [Theory]
    [InlineData("RENAME a e", "GET e")]
    [InlineData("SET e 1", "RENAME a e")]
    [InlineData("GET e", "RENAME a e")]
    [InlineData("SMOVE a e x", "SMOVE i e x")]
    [InlineData("MGET a c", "SET a 1")]
    [InlineData("SET a 1", "MSET a 2 c 2")]
    public void A_command_waits_for_one_with_another_route_if_they_share_a_key(string first, string second)
    {
        _rig.Connect().Send(first, second, "GET b");
        _rig.Run(Assert.Single(_rig.InFlight));
        Assert.Equal(2, _rig.InFlight.Length);
    }

    [Theory]
    [InlineData("MOVE a 1", "GET e")]
    [InlineData("SET c 1", "EVAL return 1 a")]
    [InlineData("GET b", "EVAL return 1 a")]
    [InlineData("EVAL return 1 a", "GET b")]
    [InlineData("EVAL return 1 a", "EVAL return 1 b")]
    public void A_command_that_can_use_any_key_is_ordered_with_all_shards(string first, string second)
    {
        _rig.Connect().Send(first, second);
        _rig.Run(Assert.Single(_rig.InFlight));
        Assert.Single(_rig.InFlight);
    }

    [Theory]
    [InlineData("EVAL return 1 a", "EVAL return 1 a")]
    [InlineData("RENAME a e", "GET a")]
    [InlineData("RENAME a e", "GET i")]
    [InlineData("RENAME a e", "SET b 1")]
    [InlineData("MGET a e", "GET e")]
    [InlineData("SET b 1", "MSET a 1 c 2")]
    [InlineData("SUBSCRIBE news\r\nUNSUBSCRIBE\r\nGET a", "GET b")]
    public void Other_commands_do_not_wait(string first, string second)
    {
        _rig.Connect().Send(first, second);
        Assert.True(_rig.InFlight.Length >= 2);
    }

    [Theory]
    [InlineData("SET b 1", "LPUSH a b")]
    [InlineData("HSET b f 1", "XADD a * name b")]
    [InlineData("SADD b 1", "ZADD a 0 b")]
    [InlineData("MSET b 1 c 1", "SADD a b")]
    public void A_name_is_not_added_before_its_value_is_written(string value, string name)
    {
        _rig.Connect().Send(value, name);
        _rig.Run(Assert.Single(_rig.InFlight));
        Assert.Single(_rig.InFlight);
    }

    [Fact]
    public void Insertions_wait_neither_for_reads_nor_for_the_same_command()
    {
        _rig.Connect().Send("GET c", "LPUSH b 1", "LPUSH a 1", "SET d 1", "LPUSH c 1");
        Assert.Equal(["GET c", "LPUSH b", "LPUSH a", "SET d"], _rig.InFlight);
    }

    [Theory]
    [InlineData("SET e 1", "EVAL return 1 a")]
    [InlineData("EVAL return 1 e", "EVAL return 1 a")]
    [InlineData("SET e 1", "LPUSH a e")]
    public void A_shard_orders_a_call_after_the_earlier_ones_that_it_has_itself(string first, string second)
    {
        RespRig.Client client = _rig.Connect();
        client.Send(first);
        Assert.Equal(OperationScope.Key, _rig.LastScope);
        client.Send(second);
        Assert.Equal(2, _rig.InFlight.Length);
        Assert.Equal(OperationScope.Shard, _rig.LastScope);
    }

    [Fact]
    public void With_ordered_writes_every_write_follows_the_earlier_ones()
    {
        using RespRig rig = new(new GridOptions { RespOrderedWrites = true });
        rig.Connect().Send("SET a 1", "GET c", "INCR a", "SET b 1", "DEL c");
        Assert.Equal(["SET a", "GET c", "INCR a"], rig.InFlight);
        rig.Run("SET a");
        rig.Run("INCR a");
        Assert.Equal(["GET c", "SET b"], rig.InFlight);
    }

    [Theory]
    [InlineData(false, "$1 1 $-1")]
    [InlineData(true, "$-1 $-1")]
    public void Only_ordered_writes_keep_a_reader_from_seeing_a_set_before_an_earlier_one(bool isOrdered, string seen)
    {
        using RespRig rig = new(new GridOptions { RespOrderedWrites = isOrdered });
        rig.Connect().Send("SET data 1", "SET ready 1");

        // The shard of the first key is slow.
        if (rig.InFlight.Contains("SET ready"))
            rig.Run("SET ready");
        RespRig.Client reader = rig.Connect();
        foreach (string read in new[] { "GET ready", "GET data" })
        {
            reader.Send(read);
            rig.Run(read);
        }

        Assert.Equal(seen, reader.Read());
    }

    [Fact]
    public void A_single_silo_orders_all_writes_and_returns_to_direct_commands()
    {
        _rig.LocalShards.UnionWith([0, 1, 2, 3]);
        _rig.CommitsAlone = true;
        _rig.DeclinedKey = "b";
        RespRig.Client client = _rig.Connect();
        client.Send("SET a 1", "SET b 1", "SET c 1", "MSET a 2 d 2", "SET d 3", "GET d");
        foreach (string call in new[] { "SET b", "SET c", "MSET a" })
        {
            Assert.Equal([call], _rig.InFlight);
            _rig.Run(call);
        }

        Assert.Empty(_rig.InFlight);
        Assert.Equal("+OK +OK +OK +OK +OK $1 3", client.Read());
    }

    [Fact]
    public void A_publish_waits_for_earlier_writes_but_not_for_reads()
    {
        (RespRig.Client publisher, RespRig.Client subscriber) = (_rig.Connect(), _rig.Connect());
        subscriber.Call("SUBSCRIBE news");
        publisher.Send("GET c", "MSET a 1 b 2", "PUBLISH news done", "GET d");
        Assert.Equal("", subscriber.Read());
        Assert.Equal(["GET c", "MSET a"], _rig.InFlight);

        _rig.Run("MSET a");
        Assert.Equal("*3 $7 message $4 news $4 done", subscriber.Read());
        Assert.Equal(["GET c", "GET d"], _rig.InFlight);
    }

    [Fact]
    public void A_transaction_waits_for_earlier_writes_and_holds_back_later_commands()
    {
        _rig.Connect().Send("SET b 1", "MULTI", "SET a 1", "SET e 1", "EXEC", "GET c", "GET e");
        Assert.Equal(["SET b"], _rig.InFlight);
        _rig.Run("SET b");
        Assert.Equal(["EXEC"], _rig.InFlight);
        _rig.Run("EXEC");
        Assert.Equal(["GET c", "GET e"], _rig.InFlight);
    }

    [Fact]
    public void A_keyless_command_sees_exactly_the_earlier_writes()
    {
        RespRig.Client client = _rig.Connect();
        client.Send("SET a 1", "KEYS *", "SET c 1");
        Assert.Equal(["SET a"], _rig.InFlight);
        _rig.RunAll();
        Assert.Equal("+OK *1 $1 a +OK", client.Read());
    }

    [Fact]
    public void A_full_pipeline_pauses_the_connection_and_loses_nothing()
    {
        using RespRig rig = new(new GridOptions { ClientRequestsMax = 3 });
        RespRig.Client client = rig.Connect();
        string padded = "INCR a".PadRight(RespSession.MaxBacklogBytes / 50);
        Assert.True(client.Send([.. Enumerable.Repeat(padded, 40)]));
        Assert.False(client.Send([.. Enumerable.Repeat(padded, 90)]));
        Assert.Equal(3, rig.InFlight.Length);

        rig.RunAll();
        Assert.Equal(string.Join(' ', Enumerable.Range(1, 130).Select(static number => $":{number}")), client.Read());
    }

    [Fact]
    public void Commands_before_the_end_of_the_input_are_answered_before_the_connection_closes()
    {
        RespRig.Client client = _rig.Connect();
        client.Send("SET a 1", "KEYS a", "GET a");
        client.Session.EndInput();
        _rig.RunAll();
        Assert.False(client.IsClosed);
        Assert.Equal("+OK *1 $1 a $1 1", client.Read());
        Assert.True(client.IsClosed);
    }

    [Theory]
    [InlineData("QUIT", "+OK")]
    [InlineData("*1\r\n+x", "-ERR Protocol error: expected '$', got '+'")]
    public void Nothing_runs_after_the_end_of_a_session(string last, string reply)
    {
        RespRig.Client client = _rig.Connect();
        Assert.Equal($"+OK {reply}", client.Call("SET a 1", last, "SET a 2"));
        Assert.True(client.IsClosed);
        Assert.Equal("", client.Call("SET a 3"));
        Assert.Equal("$1 1", _rig.Connect().Call("GET a"));
    }

    [Theory]
    [InlineData("POST / HTTP/1.1")]
    [InlineData("GET /metrics HTTP/1.0")]
    [InlineData("host: localhost")]
    public void Http_closes_the_connection_before_its_body_runs(string line)
    {
        RespRig.Client client = _rig.Connect();
        Assert.Equal("", client.Call(line, "", "SET a 1"));
        Assert.NotNull(client.Violation);
        Assert.Equal("$-1", _rig.Connect().Call("GET a"));
    }

    [Fact]
    public void A_subscriber_that_does_not_read_is_closed()
    {
        RespRig.Client subscriber = _rig.Connect();
        subscriber.Call("SUBSCRIBE news");
        byte[] payload = new byte[Subscriptions.MaxOutputBytes / 4];
        for (int i = 0; i < 5; i++)
        {
            Assert.False(subscriber.IsClosed);
            Assert.True(_rig.Server.Topics.PublishAsync("news"u8.ToArray(), payload).AsTask().IsCompletedSuccessfully);
        }

        Assert.NotNull(subscriber.Violation);
    }
}
