using System.Globalization;
using System.Net;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Commands;
using Grid.Commands.Streams;
using Grid.Tests.Engine;
using Grid.Tests.Engine.Differential;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>Sends the same generated commands, including invalid ones, to the RESP port and a real server, and compares the results.</summary>
/// <remarks>The keys are spread over the shards of one silo. To compare with Valkey, set GRID_REDIS_SERVER to its path.</remarks>
public sealed class DifferentialTests
{
    private const int Rounds = 8;
    private const int CommandsPerRound = 750;
    private const int FewMembers = 12;
    private const int ManyMembers = 400;

    /// <summary>An earlier expiry was given as a duration, so it depends on when the command ran.</summary>
    private const long FirstAbsoluteSeconds = 4_900_000_000;

    [Fact]
    public async Task Replies_and_data_equal_those_of_a_real_server()
    {
        using TemporaryDirectory home = new();
        await using RedisServer redis = await RedisServer.StartAsync(home.Sub("redis"));
        int port = Ports.Free(1)[0];
        IHost silo = await EmbeddedHost.StartSiloAsync($"Grid:RespPort={port}", "Grid:ShardCount=4");
        try
        {
            // The connections block, so they get a thread of their own instead of one that the silo needs.
            await Task.Factory.StartNew(
                () =>
                {
                    for (int seed = 0; seed < Rounds; seed++)
                        RunRound(seed, redis.Port, port);
                },
                TestContext.Current.CancellationToken,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default);
        }
        finally
        {
            await EmbeddedHost.StopAsync(silo);
        }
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

    /// <summary>Runs commands from an empty database on. The seed also selects the protocol and the size of collections.</summary>
    private static void RunRound(int seed, int serverPort, int gridPort)
    {
        using RespConnection server = new(new IPEndPoint(IPAddress.Loopback, serverPort), isResp3: seed % 2 == 0);
        using RespConnection grid = new(new IPEndPoint(IPAddress.Loopback, gridPort), isResp3: seed % 2 == 0);
        CommandGenerator generator = new(new Random(seed), seed % 4 < 2 ? FewMembers : ManyMembers);
        Compare(server, grid, ["FLUSHDB"]);
        for (int i = 0; i < CommandsPerRound; i++)
        {
            // A blocking command does not block in a transaction.
            if (generator.Next() is var command && !KnownDifferences.Lacks(server, command))
                Compare(server, grid, command, inTransaction: command[0] is ['B', not 'I', ..] || i % 10 == 0);
        }

        CompareData(server, grid);
    }

    private static void Compare(RespConnection server, RespConnection grid, string[] command, bool inTransaction = false)
    {
        Reply actual = inTransaction ? grid.SendInTransaction(command) : grid.Send(command);
        if (actual.IsError && KnownDifferences.IsStricter(server, command, actual.Text!))
            return;
        Reply expected = inTransaction ? server.SendInTransaction(command) : server.Send(command);
        string expectedText = Normalize(command[0], expected).ToString(), actualText = Normalize(command[0], actual).ToString();
        if (expectedText != actualText)
            Assert.Fail($"'{string.Join("' '", command)}'\nserver: {expectedText}\nGrid:   {actualText}");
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
            Compare(server, grid, server.Send("TYPE", key).Text switch
            {
                "string" => [key is ['p', _] ? "PFCOUNT" : "GET", key],
                "hash" => ["HGETALL", key],
                "list" => ["LRANGE", key, "0", "-1"],
                "set" => ["SMEMBERS", key],
                _ => ["ZRANGE", key, "0", "-1", "WITHSCORES"],
            });
        }
    }

    /// <summary>Removes what is unspecified: the order of hashes and sets, random choices, the time, and the notation of scores.</summary>
    private static Reply Normalize(string name, Reply reply) => name switch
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
