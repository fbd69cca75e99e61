using System.Net.Sockets;
using System.Text;
using Grid.Cluster.Tests.Resp.Differential;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Xunit;

namespace Grid.Core.Tests.Commands;

public sealed class KeyspaceEventTests : IDisposable
{
    private const int GeneratedCommands = 3000;

    private static readonly string[] Commands = """
        SET s 1; SET s 2 EX 100; SETEX s 100 3; GETSET s 4; MSET s 5 t 6; INCR s; DECRBY s 2; INCRBYFLOAT s 1; APPEND s x; SETRANGE s 0 y
        SETBIT s 70 1; BITFIELD s SET u8 0 1; BITOP OR t s; BITOP AND t none; GETEX s PX 100000; PERSIST s; EXPIRE s 100; COPY s t; RENAME t u
        GETDEL u; EXPIRE s 0; PFADD p a; PFMERGE q p; DEL p q none; RPUSH l a b c d e f g h i j; LPUSHX l k; LPOP l; BRPOP l 1; LSET l 0 x
        LMPOP 1 l RIGHT; BLMPOP 1 1 l LEFT; LINSERT l BEFORE b y; LREM l 0 y; LTRIM l 0 3; LMOVE l m LEFT RIGHT; RPOPLPUSH m l; LMOVE l l RIGHT LEFT
        SORT l ALPHA STORE m; RENAME m n; LPOP n 9; SADD a 1 2 3; SREM a 1; SMOVE a b 2; SUNIONSTORE c a b; SINTERSTORE c a b; SPOP a
        HSET h f 1; HMSET h g 1; HSETNX h i 1; HINCRBY h f 1; HINCRBYFLOAT h f 1; HDEL h f g i; ZADD z 1 a 2 INCR 3 c 4 d 5 e 6 f 7 g 8 h
        ZADD z XX INCR 9 a; ZINCRBY z 1 a; ZPOPMIN z; BZPOPMAX z 1; ZMPOP 1 z MIN; ZRANGESTORE y z 0 1; ZUNIONSTORE y 1 z; ZDIFFSTORE y 2 z z
        ZREMRANGEBYRANK z 0 0; ZREM z e; ZREMRANGEBYSCORE z 0 99; GEOADD g 1 1 a; GEORADIUS g 1 1 9 km STORE y
        GEOSEARCHSTORE y g FROMMEMBER a BYRADIUS 1 km; XADD x 1-1 f v; XADD x MAXLEN 1 2-1 f v; XADD x MAXLEN 9 3-1 f v; XGROUP CREATE x g 0
        XREADGROUP GROUP g c STREAMS x >; XACK x g 2-1; XGROUP CREATECONSUMER x g d; XGROUP SETID x g 0; XGROUP DELCONSUMER x g d; XDEL x 2-1
        XTRIM x MAXLEN 0; XSETID x 9-9; XGROUP DESTROY x g; XGROUP CREATE w g 0 MKSTREAM; RPUSH r a; LMOVE r r LEFT LEFT; LSET r 0 b
        SET s 1; SET t 2; COPY s t REPLACE; RENAME s t; RENAME r t; INCR i; APPEND j x; SETBIT k 1 1; SET t 3; SADD d 1; SUNIONSTORE t d
        """.Split(["; ", "\n"], StringSplitOptions.None);

    private readonly CommandRig _rig = new() { RecordsEvents = true };

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task Each_key_gets_the_events_that_a_real_server_publishes()
    {
        await using RedisServer process = await RedisServer.StartAsync(null, "--notify-keyspace-events", "KAn");
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        using RespConnection subscriber = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        subscriber.Send("PSUBSCRIBE", "*");
        foreach (string command in Commands)
        {
            Assert.False(server.Send(command.Split(' ')).IsError, command);
            Assert.Equal($"{command}: {ReadEvents(server, subscriber)}", $"{command}: {Describe(EventsOf(command.Split(' ')))}");
        }
    }

    [Fact]
    public async Task Generated_commands_have_the_events_that_a_real_server_publishes()
    {
        await using RedisServer process = await RedisServer.StartAsync(null, "--notify-keyspace-events", "KAn");
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        using RespConnection subscriber = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        subscriber.Send("PSUBSCRIBE", "*");
        CommandGenerator generator = new(new Random(1), members: 8);
        int compared = 0;
        for (int i = 0; i < GeneratedCommands; i++)
        {
            // Random choices would make the data differ, and Grid has no empty keys. A transaction keeps a command from blocking.
            string[] command = generator.Next();
            if (command[0] == "SPOP" || command.Contains("") || server.SendInTransaction(command).IsError)
                continue;
            string expected = ReadEvents(server, subscriber);
            string actual = Describe(EventsOf(command));
            if (IsKnownDifference(server, command))
                continue;
            compared += expected.Length > 0 ? 1 : 0;
            string text = string.Join(' ', command);
            Assert.Equal($"{text}: {expected}", $"{text}: {actual}");
        }

        Assert.True(compared > GeneratedCommands / 10, $"Only {compared} commands had events.");
    }

    /// <summary>The expected events are those of Valkey 9.1, each after the letter of its class.</summary>
    [Theory]
    [InlineData("HEXPIRE h 9 FIELDS 2 a b", "hhexpire")]
    [InlineData("HEXPIRE h 0 FIELDS 2 a b", "hhexpired gdel")]
    [InlineData("HSETEX h EX 9 FIELDS 1 a 1", "hhset hhexpire")]
    [InlineData("HGETEX h PERSIST FIELDS 1 a", "hhpersist")]
    [InlineData("HSETEX new EX 9 FIELDS 1 a 1", "nnew hhset hhexpire")]
    [InlineData("HGETDEL h FIELDS 1 a", "hhdel")]
    [InlineData("MSETEX 1 k v EX 9", "nnew $set gexpire")]
    public void A_newer_command_has_its_events(string command, string expected)
    {
        _rig.Run("HSETEX", "h", "EX", "5", "FIELDS", "2", "a", "1", "b", "2");
        Assert.Equal(expected, string.Join(' ', EventsOf(command.Split(' ')).Select(static one => one.Event)));
    }

    [Fact]
    public void The_logged_form_is_golden()
    {
        _rig.Run("SET", "k", "old");
        _rig.Run("SETEX", "k", "1", "v");
        Assert.EndsWith("\u0001k\r$set gexpire ", Encoding.Latin1.GetString(Mutation.Read(_rig.LastMutation).Changes), StringComparison.Ordinal);
        Assert.Equal(9, Mutation.Read(_rig.LastMutation).Changes[^18]);
    }

    private static bool IsKnownDifference(RespConnection server, string[] command) => command[0] switch
    {
        // A key that a command names twice has its events once.
        "MSET" or "MSETNX" or "MSETEX" when command.Distinct().Count() < command.Length => true,

        // Redis 8 and Valkey 9 disagree on these, and Grid follows Valkey. Fields that are set with a past expiry are never stored.
        "HSETEX" when command.Contains("1") && (command.Contains("EXAT") || command.Contains("PXAT")) => true,
        _ => !server.IsValkey && (command[0] == "MSETEX" || command.Contains("FIELDS")),
    };

    /// <summary>Returns the events of the server's last command.</summary>
    private static string ReadEvents(RespConnection server, RespConnection subscriber)
    {
        server.Send("PUBLISH", "end", "");
        List<(string Key, string Event)> events = [];
        while (subscriber.Read().Texts.ToArray() is [_, _, not "end" and var channel, var name])
        {
            // Valkey 9 reports an expiry in the past as expired, where Redis and Grid report a delete.
            events.Add((channel.Split(':', 2)[1], server.IsValkey && name == "expired" ? " del" : $" {name}"));
        }

        return Describe(events);
    }

    /// <summary>Lists events by key, without the letters of their classes.</summary>
    private static string Describe(IEnumerable<(string Key, string Event)> events) =>
        string.Join(' ', events.OrderBy(static one => one.Key, StringComparer.Ordinal).Select(static one => $"{one.Key}:{one.Event[1..]}"));

    private List<(string Key, string Event)> EventsOf(string[] command)
    {
        byte[] earlier = _rig.LastMutation;
        _rig.Run(command);
        List<(string, string)> events = [];
        if (_rig.LastMutation == earlier)
            return events;
        for (SpanReader changes = new(Mutation.Read(_rig.LastMutation).Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            (string key, string names) = (Encoding.Latin1.GetString(change.Key), change.Kind == KeyChangeKind.Events ? Encoding.Latin1.GetString(change.Body) : "");
            events.AddRange(names.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(name => (key, name)));
        }

        return events;
    }
}
