using Grid.Silo;
using Grid.Silo.Features;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests the commands that the RESP port implements itself.</summary>
public sealed class RespCommandTests : IDisposable
{
    private readonly RespRig _rig = new(new GridOptions { RespDatabases = "1=orders" });
    private readonly RespRig.Client _client;

    public RespCommandTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("MSET a 1 b 2 e 3;MGET b x a e b", "+OK *5 $1 2 $-1 $1 1 $1 3 $1 2")]
    [InlineData("MSET a 1 b 2;EXISTS a b a c;DEL a b c;TOUCH a b", "+OK :3 :2 :0")]
    [InlineData("MSET a 1 b;GET a", "-ERR wrong number of arguments for 'mset' command $-1")]
    [InlineData("SADD a x y;SADD b y z;SINTER a b;SDIFF a b;SUNION a b", ":2 :2 *1 $1 y *1 $1 x *3 $1 x $1 y $1 z")]
    [InlineData("SADD a x y;SADD b x y;SINTERCARD 2 a b;SINTERCARD 2 a b LIMIT 1", ":2 :2 :2 :1")]
    [InlineData("SET a 1;SELECT 1;GET a;SELECT 16;SELECT 0;MOVE a 1;SELECT 1;GET a", "+OK +OK $-1 -ERR DB index is out of range +OK :1 +OK $1 1")]
    [InlineData("SET a 1;COPY a e DB 2;COPY a e KEYSPACE x;SELECT 2;GET e", "+OK :1 -ERR syntax error +OK $1 1")]
    [InlineData("GET \"\";GET;CLIENT", "-ERR a key must have 1 to 65536 bytes -ERR wrong number of arguments for 'get' command " +
        "-ERR wrong number of arguments for 'client' command")]
    [InlineData("GRID.VERSION a", "-ERR unknown command 'GRID.VERSION', with args beginning with: 'a'")]
    [InlineData("CLIENT SETNAME me;CLIENT GETNAME;RESET;CLIENT GETNAME", "+OK $2 me +RESET $-1")]
    [InlineData("CONFIG GET data*;COMMAND GETKEYS MSET a 1 b 2;WAIT 1 0", "*2 $9 databases $2 16 *2 $1 a $1 b :1")]
    [InlineData("CLIENT REPLY OFF;INCR a;KEYS *;CLIENT REPLY ON;CLIENT REPLY SKIP;INCR a;INCR a", "+OK :3")]
    [InlineData("EVAL 'return 1' 0;EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0;SCRIPT FLUSH;SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
        ":1 :1 +OK *1 :0")]
    [InlineData("SCRIPT LOAD 'return 1';MULTI;EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 a;EVALSHA 00 0;EXEC",
        "$40 e0e1f9fabfc9d4800c877a703b823ac0578ff8db +OK +QUEUED +QUEUED *2 :1 -NOSCRIPT No matching script. Please use EVAL.")]
    [InlineData("MULTI;EXEC;EXEC", "+OK *0 -ERR EXEC without MULTI")]
    [InlineData("MULTI;SET a x;INCR a;ECHO hi;BLPOP e 0;EXEC", "+OK +QUEUED +QUEUED +QUEUED +QUEUED *4 +OK -ERR value is not an integer or out of range $2 hi *-1")]
    [InlineData("MULTI;SELECT 1;SET a 1;EXEC;GET a;SELECT 0;GET a", "+OK +QUEUED +QUEUED *2 +OK +OK $1 1 +OK $-1")]
    [InlineData("MULTI;SET a 1;DISCARD;GET a", "+OK +QUEUED +OK $-1")]
    [InlineData("WATCH a;MULTI;SET e 1;EXEC", "+OK +OK +QUEUED *1 +OK")]
    [InlineData("WATCH a;SET a 1;WATCH a;MULTI;SET e 1;EXEC;GET e", "+OK +OK +OK +OK +QUEUED *-1 $-1")]
    [InlineData("WATCH a;SET a 1;UNWATCH;MULTI;SET e 1;EXEC", "+OK +OK +OK +OK +QUEUED *1 +OK")]
    [InlineData("SUBSCRIBE a b;PING;UNSUBSCRIBE a", "*3 $9 subscribe $1 a :1 *3 $9 subscribe $1 b :2 *2 $4 pong $0  *3 $11 unsubscribe $1 a :1")]
    [InlineData("MULTI;UNSUBSCRIBE a;EXEC", "+OK +QUEUED *1 *3 $11 unsubscribe $1 a :0")]
    [InlineData("SLOWLOG HELP", "*5 +SLOWLOG <subcommand> [<arg> ...]. Subcommands are: +GET +LEN +RESET +HELP")]
    [InlineData("COMMAND GETKEYS EVAL x 0 a;COMMAND GETKEYS MEMORY USAGE a;COMMAND GETKEYS PING", "*0 *1 $1 a -ERR The command has no key arguments")]
    [InlineData("COMMAND INFO publish", "*1 *10 $7 publish :3 *1 +pubsub :0 :0 :0 *1 +@pubsub *0 *0 *0")]
    [InlineData("ACL CAT Transaction;ACL DELUSER nobody", "*5 $7 discard $4 exec $5 multi $7 unwatch $5 watch :0")]
    public void Commands_reply_as_in_Redis(string commands, string replies) => Assert.Equal(replies, _client.Call(commands.Split(';')));

    [Theory]
    [InlineData("MULTI;SET a 1;nonsense;EXEC", "-EXECABORT")]
    [InlineData("SUBSCRIBE news;SET a 1", "-ERR Can't execute 'set'")]
    [InlineData("CONFIG SET maxmemory 1", "-ERR CONFIG SET failed (possibly related to argument 'maxmemory') - can't set immutable config")]
    [InlineData("SCRIPT LOAD 'return ('", "-ERR Error compiling script")]
    [InlineData("CLIENT PAUSE 1", "-ERR unknown subcommand 'PAUSE'")]
    [InlineData("ACL DELUSER nobody default", "-ERR The 'default' user cannot be removed")]
    [InlineData("ACL CAT slow", "-ERR Unknown category 'slow'")]
    public void A_rejected_command_writes_nothing(string commands, string error)
    {
        Assert.Contains(error, _client.Call(commands.Split(';')), StringComparison.Ordinal);
        Assert.Equal("*0", _rig.Connect().Call("KEYS *"));
    }

    [Fact]
    public void A_transaction_does_not_run_after_a_failed_watch()
    {
        _client.Send("WATCH a");
        _rig.Run("GRID.WATCH a", "-TRYAGAIN\r\n");
        Assert.StartsWith("-TRYAGAIN +OK +QUEUED -EXECABORT", _client.Call("MULTI", "SET a 1", "EXEC"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_transaction_publishes_only_if_it_has_run()
    {
        RespRig.Client subscriber = _rig.Connect();
        subscriber.Call("HELLO 3", "PSUBSCRIBE n*");
        _client.Call("WATCH a", "SET a 1", "MULTI", "PUBLISH news lost", "EXEC", "MULTI", "PUBLISH news kept", "INCR a", "EXEC");
        Assert.Equal(">4 $8 pmessage $2 n* $4 news $4 kept _", subscriber.Call("GET b"));
    }

    [Fact]
    public void A_scan_returns_every_key_with_cursors_that_fit_in_a_double()
    {
        string[] keys = [.. Enumerable.Range(0, 200).Select(static i => $"{(char)('a' + (i % 3))}{i}")];
        _client.Call([.. keys.Select(static key => $"SET {key} 1")]);
        (List<string> found, long cursor, int pages) = ([], 0, 0);
        do
        {
            string[] words = _client.Call($"SCAN {cursor} COUNT 7").Split(' ');
            (cursor, pages) = (long.Parse(words[2]), pages + 1);
            Assert.InRange(cursor, 0, 1L << 53);
            found.AddRange(words.Where(static word => char.IsLetter(word[0])));
        }
        while (cursor != 0);
        Assert.Equal(keys.Order(), found.Order());
        Assert.InRange(pages, 15, 60);
        Assert.Contains(_client.Call("RANDOMKEY").Split(' ')[1], keys);
    }

    [Fact]
    public void Memory_usage_follows_the_size_of_an_entry()
    {
        string[] replies = _client.Call("MEMORY USAGE a", $"RPUSH a {new string('x', 5000)}", "MEMORY USAGE a SAMPLES 0").Split(' ');
        Assert.Equal("$-1", replies[0]);
        Assert.InRange(int.Parse(replies[2][1..]), 5000, 6000);
    }

    [Fact]
    public void The_slow_log_has_names_but_no_keys()
    {
        _client.Send("GET a");
        _rig.Time.AdvanceTo(_rig.Time.NowMs + 20);
        _rig.RunAll();
        Assert.Contains(":20000 *1 $3 GET $0", _client.Call("GET b", "SLOWLOG GET"), StringComparison.Ordinal);
        Assert.Equal(":1", _client.Call("SLOWLOG LEN"));
    }

    [Theory]
    [InlineData("SET a 1")]
    [InlineData("MSET a 1 b 2")]
    [InlineData("MULTI;SET a 1;EXEC")]
    [InlineData("SELECT 1;GET a")]
    [InlineData("KEYS *")]
    [InlineData("SELECT 1;DBSIZE")]
    [InlineData("FLUSHDB")]
    [InlineData("PUBLISH news x")]
    [InlineData("SUBSCRIBE other")]
    [InlineData("PSUBSCRIBE *")]
    [InlineData("SUBSCRIBE __keyevent@0__:set")]
    [InlineData("CLIENT LIST")]
    [InlineData("CONFIG SET notify-keyspace-events KA")]
    public void A_user_needs_a_login_and_the_permission(string commands)
    {
        _rig.SetUsers("reader default=read topic/news=read");
        Assert.StartsWith("-NOAUTH", _client.Call(commands.Split(';')), StringComparison.Ordinal);
        Assert.Equal("-WRONGPASS +OK $-1", _client.Call("AUTH reader guess", "AUTH reader reader", "GET a"));
        Assert.Contains("-NOPERM", _client.Call(commands.Split(';')), StringComparison.Ordinal);
    }

    [Fact]
    public void A_subscriber_that_loses_its_permission_receives_nothing_more()
    {
        _rig.SetUsers("reader topic/news=read", "writer *=all");
        RespRig.Client writer = _rig.Connect();
        _client.Call("AUTH reader reader", "SUBSCRIBE news");
        writer.Call("AUTH writer writer", "PUBLISH news one");
        _rig.SetUsers("reader topic/other=read", "writer *=all");
        writer.Call("PUBLISH news two");
        Assert.Equal("*3 $7 message $4 news $3 one", _client.Read());
        Assert.True(_client.IsClosed);
    }

    [Theory]
    [InlineData("cache", "127.0.0.1", "")]
    [InlineData("256=cache", "127.0.0.1", "")]
    [InlineData("0=db1", "127.0.0.1", "")]
    [InlineData("0=a b", "127.0.0.1", "")]
    [InlineData("", "example", "")]
    [InlineData("", "127.0.0.1", "Km")]
    public void An_invalid_setting_is_reported(string databases, string address, string events) =>
        Assert.Single(RespSettingRules.Check(new GridOptions { RespDatabases = databases, RespAddress = address, RespKeyspaceEvents = events }));

    [Fact]
    public void Persisted_writes_need_a_data_directory()
    {
        Assert.Single(RespSettingRules.Check(new GridOptions { RespPersistedWrites = true }));
        Assert.Empty(RespSettingRules.Check(new GridOptions { RespPersistedWrites = true, DataDirectory = "data" }));
    }
}
