using System.Net.Sockets;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Compares the error texts and field names of the port's own commands with those of a real server.</summary>
/// <remarks>To compare with Redis 8 or Valkey, set GRID_REDIS_SERVER to its path.</remarks>
public sealed class AdministrativeReplyTests : IDisposable
{
    private static readonly string[] Words = ["x", "0", "-1", "on", "yes", "timeout", "99999"];

    /// <summary>These block, change the protocol, or need the change feed or a timer of a silo.</summary>
    private static readonly string[] NotGenerated =
    [
        "QUIT", "MONITOR", "SYNC", "REPLCONF", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE",
        "WAIT", "WAITAOF", "CLIENT REPLY", "CLIENT TRACKING", "INFO", "AUTH", "LOLWUT",
    ];

    /// <summary>The errors that need particular options or earlier commands.</summary>
    private static readonly string[] Sequences = """
        CLIENT TRACKING ON BCAST OPTIN; CLIENT TRACKING ON OPTIN OPTOUT; CLIENT TRACKING ON PREFIX a; CLIENT TRACKING ON REDIRECT x
        CLIENT TRACKING ON REDIRECT 99999; CLIENT TRACKING x; CLIENT TRACKING ON BCAST, CLIENT TRACKING ON; CLIENT REPLY x
        CLIENT TRACKING ON OPTIN, CLIENT TRACKING ON OPTOUT; CLIENT TRACKING ON, CLIENT CACHING YES; CLIENT TRACKING ON, CLIENT CACHING x
        CLIENT TRACKING ON OPTIN, CLIENT CACHING NO; MULTI, x, EXEC; MULTI, EXEC x, EXEC; CONFIG SET databases 3; CONFIG SET timeout 1 x
        CONFIG SET notify-keyspace-events Q; CLIENT KILL ID 0; CLIENT KILL TYPE x; CLIENT LIST TYPE x; WAIT x 1; WAIT 0 x
        WAIT 0 -1; WAITAOF 1 0 1; WAITAOF 2 0 1; ACL DELUSER default; OBJECT x a; SENTINEL MASTERS; FCALL x 0; MOVE a x
        """.Split(["; ", "\n"], StringSplitOptions.None);

    /// <summary>Valkey has changed these errors. Grid has those of Redis, which it reports to be.</summary>
    private static readonly string[] SequencesOfRedis =
        ["MULTI, MULTI", "MULTI, WATCH a", "CLIENT LIST ID x", "CLIENT KILL ID x", "EVALSHA x 0"];

    private static readonly string[] OwnFields = ["server_name", "grid_version", "grid_silos", "grid_silos_silent", "grants"];

    private readonly RespRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task An_error_has_the_text_of_a_real_server()
    {
        _rig.Server.Tracking.Source = static (_, listener) => new ManualKeyFeed().Open(listener);
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        HashSet<string> known = [.. server.Send("COMMAND", "LIST").Texts.Select(static name => name.Replace('|', ' ').ToUpperInvariant())];
        IEnumerable<string> generated = _rig.Server.Commands.Indexed
            .Where(command => command.Spec is null && known.Contains(command.Name) && !NotGenerated.Contains(command.Name))
            .SelectMany(static command => WithArguments(command.Name));
        List<string> differences = [];
        int compared = 0;
        foreach (string sequence in generated.Concat(Sequences).Concat(server.IsValkey ? [] : SequencesOfRedis))
        {
            (Reply expected, Reply actual) = await RunAsync(server, sequence.Split(", "));
            if (!actual.IsError || (sequence.StartsWith("WAITAOF", StringComparison.Ordinal) && !known.Contains("WAITAOF")))
                continue;
            compared++;
            if (actual.Text != expected.Text && !IsKnownDifference(server, sequence, actual.Text!))
                differences.Add($"{sequence}\n  server: {expected}\n  Grid:   {actual}");
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
        Assert.True(compared > 1000, $"Only {compared} errors were compared.");
    }

    /// <summary>A later server has more fields than Grid, so only Grid's names are then checked.</summary>
    [Theory]
    [InlineData("INFO server clients memory persistence stats replication cpu modules cluster")]
    [InlineData("CLIENT INFO")]
    [InlineData("MEMORY STATS")]
    [InlineData("ACL GETUSER default")]
    [InlineData("HELLO")]
    [InlineData("CLIENT TRACKINGINFO")]
    [InlineData("FUNCTION STATS")]
    public async Task A_reply_has_the_fields_of_a_real_server(string command)
    {
        await using RedisServer process = await RedisServer.StartAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        (Reply expected, Reply actual) = await RunAsync(server, [command]);
        string[] serverFields = FieldsOf(command, expected);
        string[] gridFields = FieldsOf(command, actual);
        Assert.NotEmpty(serverFields);
        if (server.Version < new Version(7, 2))
            Assert.Empty(serverFields.Except(gridFields).Except(["aof_last_write_status"]));
        else if (!server.IsValkey)
            Assert.Empty(gridFields.Except(serverFields).Except(OwnFields));
    }

    private static IEnumerable<string> WithArguments(string name) =>
    [
        name,
        .. Words.Select(word => $"{name} {word}"),
        .. Words.SelectMany(static _ => Words, (first, second) => $"{name} {first} {second}"),
        $"{name} x x x",
        $"{name} 1 1 1",
    ];

    private static bool IsKnownDifference(RespConnection server, string command, string error) =>
        error.Contains("Grid does not log large requests", StringComparison.Ordinal)

        // Redis 7.0 demands an argument after the command, and Redis 8 lists more event classes.
        || (server.Version < new Version(7, 2) && command.Split(' ') is ["COMMAND", "GETKEYS", _])
        || (server is { IsValkey: false, Version.Major: >= 8 } && error.Contains("event class", StringComparison.Ordinal))

        // Valkey has these commands in standalone mode too.
        || (server.IsValkey && command.Split(' ') is ["READONLY" or "READWRITE"] or ["CLUSTER", "KEYSLOT", _]
            or ["CLIENT", "UNBLOCK", _, _, _]);

    private static string[] FieldsOf(string command, Reply reply) => command.Split(' ') switch
    {
        ["INFO", ..] => [.. reply.Text!.Split("\r\n", StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split(':')[0])],
        ["CLIENT", "INFO"] => [.. reply.Text!.Split(' ').Select(static field => field.Split('=')[0])],
        _ => [.. reply.Items!.Chunk(2).Select(static pair => pair[0].Text!)],
    };

    /// <summary>Runs commands on a new connection of both sides, and returns the last replies.</summary>
    private async Task<(Reply Server, Reply Grid)> RunAsync(RespConnection server, string[] commands)
    {
        RespRig.Client client = _rig.Connect();
        Reply expected = null!;
        string output = "";
        foreach (string command in commands)
        {
            expected = server.Send(command.Split(' '));
            client.Send(command);
            _rig.RunAll();
            for (long deadline = Environment.TickCount64 + 30_000; (output = client.ReadRaw()).Length == 0; _rig.RunAll())
            {
                Assert.True(Environment.TickCount64 < deadline, $"{command} has no reply.");
                await Task.Yield();
            }
        }

        server.Send("RESET");
        _rig.Server.Clients.Remove(client.Session);
        client.Session.Dispose();
        return (expected, Reply.Parse(output));
    }
}
