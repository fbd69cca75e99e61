using System.Net.Sockets;
using Grid.Tests.Formats.Oracles;
using Xunit;

namespace Grid.Tests.Engine.Differential;

/// <summary>Sends the same generated stream commands, including invalid ones, to the engine and to a real server.</summary>
/// <remarks>The server is Valkey if it is installed. GRID_REDIS_SERVER selects another one.</remarks>
public sealed class StreamDifferentialTests
{
    private const int Rounds = 6;
    private const int CommandsPerRound = 1200;

    /// <summary>In a template, <c>a|b</c> is a choice, a comma joins words that stay together, and <c>?</c> marks an optional token.</summary>
    /// <remarks>Idle times are 0 or very long, and IDs are never generated from the clock, so no result depends on the time.</remarks>
    private static readonly string[] Templates = """
        XADD $key ?NOMKSTREAM $next f $value ?g,$value
        XADD $key $next f $value
        XADD $key $next f $value
        XADD $key $next f $value
        XADD $key MAXLEN,$length|MAXLEN,=,$length|MINID,$id|MAXLEN,$length,LIMIT,1 $next|$id|0-0 f $value
        XRANGE|XREVRANGE $key $bound $bound ?COUNT,$count
        XLEN $key
        XDEL $key $id ?$id ?$id
        XTRIM $key MAXLEN,$length|MINID,=,$id|MAXLEN,~,1000,LIMIT,$count|LIMIT,1
        XSETID $key $id|$last ?ENTRIESADDED,5000|ENTRIESADDED,-1 ?MAXDELETEDID,$id
        XREAD ?COUNT,$count STREAMS $key,$id|$key,$|$key,>|$key,$key,$id,$id
        XREADGROUP GROUP $group $consumer COUNT $count ?NOACK STREAMS $key,>|$key,>|$key,$key,>,>
        XREADGROUP GROUP $group $consumer ?COUNT,$count STREAMS $key,0|$key,$id|$key,$
        XGROUP CREATE $key $group $id|0|$ ?MKSTREAM ?ENTRIESREAD,-1|ENTRIESREAD,0
        XGROUP SETID $key $group $id|0|$|- ?ENTRIESREAD,-1|ENTRIESREAD,-2
        XGROUP CREATECONSUMER|CREATECONSUMER|DELCONSUMER $key $group $consumer
        XGROUP DESTROY,$key,g0|DESTROY,$key,other|NOTHING
        XACK $key $group $id ?$id ?$id
        XPENDING $key $group
        XPENDING $key $group ?IDLE,0|IDLE,900000000000000 $bound $bound $count ?$consumer
        XCLAIM $key $group $consumer 0|0|900000000000000 $id ?$id ?FORCE ?JUSTID ?RETRYCOUNT,$count ?LASTID,$id ?IDLE,0|TIME,5000
        XAUTOCLAIM $key $group $consumer 0|0|900000000000000 $bound ?COUNT,$count ?JUSTID
        XINFO STREAM $key ?FULL|FULL,COUNT,$count
        XINFO GROUPS,$key|CONSUMERS,$key,$group
        """.Split('\n');

    /// <summary>Fields that depend on the clock or on the server's internals.</summary>
    private static readonly string[] IgnoredFields =
    [
        "radix-tree-keys", "radix-tree-nodes", "seen-time", "active-time", "idle", "inactive", "nacked-count", "idmp-duration", "idmp-maxsize",
        "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates",
    ];

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Replies_and_streams_equal_those_of_a_real_server(int seed, bool isResp3)
    {
        await using RedisServer process = await RedisServer.StartReferenceAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3);
        Generator generator = new(new Random(seed));
        for (int round = 0; round < Rounds; round++)
        {
            using CommandRig rig = new() { IsResp3 = isResp3 };
            server.Send("FLUSHALL");
            Compare(server, rig, ["SET", "text", "1"]);
            generator.Reset();
            for (int i = 0; i < CommandsPerRound; i++)
                Compare(server, rig, generator.Next());
            Compare(server, rig, ["XINFO", "STREAM", "s0", "FULL", "COUNT", "0"]);
            Compare(server, rig, ["XINFO", "STREAM", "s1", "FULL", "COUNT", "0"]);
        }
    }

    /// <summary>Formats a reply without the fields of XINFO that are specific to a server or that it does not store in every format.</summary>
    internal static string Normalize(Reply reply) => Without(reply, IgnoredFields).ToString();

    private static Reply Without(Reply reply, string[] fields) => reply.Items is not { } items ? reply : reply with
    {
        Items = [.. items.Where((item, i) => !fields.Contains(items[i & ~1].Text)).Select(item => Without(item, fields))],
    };

    /// <summary>Replaces the idle time or delivery time, which is the second to last element, in each pending entry.</summary>
    private static Reply WithoutTimes(Reply reply) => reply.Items switch
    {
        [{ Type: '$' }, .., { Type: ':' }, { Type: ':' } count] items when items.Length is 3 or 4 => reply with { Items = [.. items[..^2], count] },
        { } items => reply with { Items = [.. items.Select(WithoutTimes)] },
        _ => reply,
    };

    private static void Compare(RespConnection server, CommandRig rig, string[] command)
    {
        Reply actual = Reply.Parse(rig.Run(command)), expected = server.Send(command);
        bool isCurrent = server.IsValkey;
        if (!isCurrent && !expected.IsError && command[0] is "XCLAIM" or "XAUTOCLAIM" or "XREADGROUP")
        {
            // Before version 7.2, an attempt that found nothing did not create the consumer.
            int streams = Array.IndexOf(command, "STREAMS");
            foreach (string key in streams < 0 ? [command[1]] : command[(streams + 1)..^((command.Length - streams) / 2)])
                server.Send("XGROUP", "CREATECONSUMER", key, command[2], command[3]);
        }

        // Grid estimates a group's position and words its errors as Valkey does.
        string Text(Reply reply) => reply.IsError && !isCurrent
            ? reply.Text!.Split(' ')[0]
            : Normalize(WithoutTimes(isCurrent ? reply : Without(reply, ["entries-read", "lag"])));
        if (Text(expected) != Text(actual))
            Assert.Fail($"{string.Join(' ', command)}\nserver: {Text(expected)}\nengine: {Text(actual)}");
    }

    internal sealed class Generator(Random random)
    {
        private int _time;

        public void Reset() => _time = 1;

        public string[] Next()
        {
            List<string> command = [];
            foreach (string token in Templates[random.Next(Templates.Length)].Split(' ').Where(token => token[0] != '?' || random.Next(2) == 0))
                command.AddRange(Pick(token.TrimStart('?').Split('|')).Split(',').Select(Fill));
            if (random.Next(12) == 0 && command.Count > 2)
                Corrupt(command);
            return [.. command];
        }

        private void Corrupt(List<string> command)
        {
            int index = random.Next(2, command.Count);
            if (random.Next(2) == 0)
                command[index] = Pick("x", "-1", "1-x", "(", "18446744073709551616");
            else if (command[0] is not ("XCLAIM" or "XAUTOCLAIM" or "XPENDING"))
                command.RemoveAt(index);
        }

        private string Fill(string word) => word switch
        {
            "$key" => random.Next(30) == 0 ? Pick("text", "missing") : Pick("s0", "s0", "s1"),
            "$group" => Pick("g0", "g1", "g1", "g10"),
            "$consumer" => Pick("ada", "bob", "b", ""),
            "$next" => $"{_time += random.Next(2)}-{Pick("*", "*", "*", "1")}",
            "$last" => $"{_time}-9",
            "$id" => $"{(random.Next(2) == 0 ? random.Next(_time + 1) : Math.Max(0, _time - random.Next(6)))}{Pick("", "-0", "-1", "-2")}",
            "$bound" => random.Next(2) == 0 ? Pick("-", "+") : Pick("", "(") + Fill("$id"),
            "$count" => $"{random.Next(-1, 9)}",
            "$length" => $"{(random.Next(30) == 0 ? 0 : random.Next(20, 200))}",
            "$value" => new string('v', random.Next(100)),
            _ => word,
        };

        private string Pick(params ReadOnlySpan<string> choices) => choices[random.Next(choices.Length)];
    }
}
