using System.Globalization;
using System.Net;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Commands;
using Grid.Commands.Streams;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>Sends the same generated commands, including invalid ones, to the RESP port and a real server, and compares the results.</summary>
/// <remarks>
/// The keys are spread over the shards of three silos, and each command goes to any of their ports. The server is Valkey if it is
/// installed, which includes the commands that an older Redis lacks. GRID_REDIS_SERVER selects another one.
/// </remarks>
[Collection(SharedSilos.Name)]
public sealed class DifferentialTests(StableSilos live)
{
    private const int Rounds = 8;
    private const int CommandsPerRound = 500;
    private const int FewMembers = 12;
    private const int ManyMembers = 400;

    /// <summary>An earlier expiry was given as a duration, so it depends on when the command ran.</summary>
    private const long FirstAbsoluteSeconds = 4_900_000_000;

    /// <summary>The function declares no keys, so its shard finds them only while it runs.</summary>
    private const string Library = "#!lua name=proxy\nredis.register_function('run', function(_, words) return redis.pcall(unpack(words)) end)";

    private enum Route
    {
        Direct,
        Transaction,
        Function,
    }

    [Fact]
    public async Task Replies_and_data_equal_those_of_a_real_server()
    {
        using TemporaryDirectory home = new();
        await using RedisServer redis = await RedisServer.StartAsync(home.Sub("redis"), Tool.NeedReferenceServer());
        GridCluster cluster = await live.HealthyAsync();
        int[] ports = [.. cluster.Silos.Select(silo => cluster.SettingsOf(silo).Current.RespPort)];
        await OnOwnThreadAsync(() =>
        {
            using RespConnection server = Connect(redis.Port, seed: 0), first = Connect(ports[0], seed: 0), second = Connect(ports[1], seed: 0);
            Compare(server, first, ["FUNCTION", "LOAD", Library]);
            Compare(server, second, ["FUNCTION", "LIST", "WITHCODE"]);
        });
        await Task.WhenAll(Enumerable.Range(0, Rounds).Select(seed => OnOwnThreadAsync(() => RunRound(seed, redis.Port, ports))));
        await cluster.UntilDigestsAreEqualAsync(copies: 2);
    }

    [Fact]
    public void The_templates_cover_every_command_that_a_real_server_has()
    {
        IEnumerable<string> generated = CommandTemplates.All.SelectMany(static template => template.TrimStart('!').Split(' ')[0].Split('|'));
        IEnumerable<string> testedElsewhere = [.. StreamCommands.All.Select(static command => command.Name), "OBJECT", "MEMORY", "DUMP", "RESTORE"];
        Assert.DoesNotContain(
            CommandTable.Standard.All.Select(static command => command.Name).Except(generated).Except(testedElsewhere),
            static name => !name.StartsWith("GRID.", StringComparison.Ordinal));
    }

    /// <summary>The connections block, so they get a thread of their own instead of one that the silos need.</summary>
    internal static Task OnOwnThreadAsync(Action calls) =>
        Task.Factory.StartNew(calls, TestContext.Current.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>The seed selects the protocol, and a database that no other round or test uses.</summary>
    private static RespConnection Connect(int port, int seed)
    {
        RespConnection connection = new(new IPEndPoint(IPAddress.Loopback, port), isResp3: seed % 2 == 0);
        Assert.Equal("OK", connection.Send("SELECT", $"{1 + seed}").Text);
        return connection;
    }

    /// <summary>Runs commands from an empty database on. The seed also selects the size of collections.</summary>
    private static void RunRound(int seed, int serverPort, int[] gridPorts)
    {
        using RespConnection server = Connect(serverPort, seed);
        RespConnection[] silos = [.. gridPorts.Select(port => Connect(port, seed))];
        try
        {
            CommandGenerator generator = new(new Random(seed), seed % 4 < 2 ? FewMembers : ManyMembers);
            for (int i = 0; i < CommandsPerRound; i++)
            {
                if (generator.Next() is var command && !KnownDifferences.Lacks(server, command))
                    Compare(server, silos[i % silos.Length], command, RouteOf(command, i));
            }

            CompareData(server, silos[0]);
        }
        finally
        {
            Array.ForEach(silos, static silo => silo.Dispose());
        }
    }

    /// <summary>A blocking command does not block in a transaction.</summary>
    private static Route RouteOf(string[] command, int index) =>
        command[0] is ['B', not 'I', ..] || index % 10 == 0 ? Route.Transaction : index % 10 == 5 ? Route.Function : Route.Direct;

    private static Reply Send(RespConnection connection, string[] command, Route route) => route switch
    {
        Route.Transaction => connection.SendInTransaction(command),

        // Lua rounds the largest integers up to 2^63, whose conversion C leaves undefined.
        Route.Function => connection.Send(["FCALL", "run", "0", .. command]).Map(static text => text == $"{long.MinValue}" ? $"{long.MaxValue}" : text),
        _ => connection.Send(command),
    };

    private static void Compare(RespConnection server, RespConnection grid, string[] command, Route route = Route.Direct)
    {
        Reply actual = Send(grid, command, route);
        if (actual.IsError && KnownDifferences.IsStricter(server, command, actual.Text!))
            return;
        Reply expected = Send(server, command, route);
        string expectedText = Normalize(command[0], expected).ToString(), actualText = Normalize(command[0], actual).ToString();

        // Redis names itself in the errors of scripts.
        if (expectedText.Replace("Redis command", "command", StringComparison.Ordinal) != actualText)
            Assert.Fail($"{route}: '{string.Join("' '", command)}'\nserver: {expectedText}\nGrid:   {actualText}");
        if (command[0] != "SPOP" || expected.IsError)
            return;

        // Make the server lose the members that Grid chose.
        foreach (string member in expected.Texts.Except(actual.Texts))
            server.Send("SADD", command[1], member);
        foreach (string member in actual.Texts.Except(expected.Texts))
            Assert.Equal("1", server.Send("SREM", command[1], member).Text);
    }

    private static void CompareData(RespConnection server, RespConnection grid)
    {
        Compare(server, grid, ["KEYS", "*"]);
        foreach (string key in server.Send("KEYS", "*").Texts)
        {
            Compare(server, grid, ["PEXPIRETIME", key]);
            Compare(server, grid, ReadOf(server, key));
        }
    }

    /// <summary>Returns the command that reads all of a key.</summary>
    internal static string[] ReadOf(RespConnection server, string key) => server.Send("TYPE", key).Text switch
    {
        "string" => [key is ['p', _] ? "PFCOUNT" : "GET", key],
        "hash" => ["HGETALL", key],
        "list" => ["LRANGE", key, "0", "-1"],
        "set" => ["SMEMBERS", key],
        "stream" => ["XINFO", "STREAM", key, "FULL", "COUNT", "0"],
        _ => ["ZRANGE", key, "0", "-1", "WITHSCORES"],
    };

    /// <summary>Removes what is unspecified: the order of hashes and sets, random choices, the time, and the notation of scores.</summary>
    internal static Reply Normalize(string name, Reply reply) => name switch
    {
        "KEYS" or "SMEMBERS" or "SUNION" or "SINTER" or "SDIFF" or "HKEYS" or "HVALS" => Sort(reply, 1),
        "HGETALL" => Sort(reply, 2),
        "HSCAN" or "SSCAN" or "ZSCAN" when reply.Items is [var cursor, var page] => reply with { Items = [cursor, Sort(page.Map(Score), 1)] },
        "SPOP" or "SRANDMEMBER" or "HRANDFIELD" or "ZRANDMEMBER" => reply.Map(static _ => "any"),
        "TTL" or "PTTL" or "HTTL" or "HPTTL" => reply.Map(static text => text[0] == '-' ? text : "positive"),
        "EXPIRETIME" or "HEXPIRETIME" => reply.Map(static text => long.Parse(text) is > 0 and < FirstAbsoluteSeconds ? "relative" : text),
        "PEXPIRETIME" or "HPEXPIRETIME" =>
            reply.Map(static text => long.Parse(text) is > 0 and < FirstAbsoluteSeconds * 1000 ? "relative" : text),
        ['Z', ..] or ['B', 'Z', ..] or ['G', 'E', 'O', ..] => reply.Map(Score),
        _ => reply,
    };

    private static string Score(string text) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out double score) ? (score + 0.0).ToString("R") : text;

    private static Reply Sort(Reply reply, int width) => reply with
    {
        Items = reply.Items?.Chunk(width).OrderBy(static chunk => chunk[0].Text, StringComparer.Ordinal).SelectMany(static chunk => chunk).ToArray(),
    };
}
