using System.Globalization;
using System.Net.Sockets;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Resp.Scripting;
using Grid.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Scripting;

/// <summary>Runs the same generated Lua on Grid and on a real server, and compares all results and error messages.</summary>
/// <remarks>The server is Valkey if it is installed. GRID_REDIS_SERVER selects another one. GRID_SEEDS sets the number of scripts.</remarks>
public sealed class ScriptDifferentialTests
{
    private const int BodiesPerScript = 50;
    private const int MaxReported = 40;

    [Fact]
    public async Task Generated_scripts_return_the_same_as_on_a_real_server()
    {
        await using RedisServer process = await RedisServer.StartReferenceAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3: false);
        GridOptions options = new() { MaxScriptMs = 600_000 };
        CommandTable table = CommandTable.Standard.With(new ScriptCommands(NullLogger.Instance, TimeProvider.System, () => options).Commands);
        using CommandRig rig = new() { IsResp3 = false, Host = CommandHost.Default with { Commands = () => table } };
        bool hasSameOrder = server is { IsValkey: false, Version.Major: 7 };
        int seeds = int.Parse(Environment.GetEnvironmentVariable("GRID_SEEDS") ?? "200", CultureInfo.InvariantCulture);
        List<string> wrong = [];
        for (int seed = 0; seed < seeds && wrong.Count < MaxReported; seed++)
        {
            ScriptGenerator generator = new(seed);
            string[] bodies = [.. Enumerable.Range(0, BodiesPerScript).Select(i => generator.Expand(hasSameOrder && i < 2 ? "orderedBody" : "body"))];
            string[] command = ["EVAL", ScriptGenerator.ScriptOf(bodies), "1", "key"];
            string[] expected = [.. server.Send(command).Texts];
            string[] actual = [.. Reply.Parse(rig.Run(command)).Texts];
            Assert.True(expected.Length == bodies.Length && actual.Length == bodies.Length, $"{expected[0]}\n{actual[0]}\n{command[1]}");
            wrong.AddRange(bodies.Zip(expected, actual).Where(static results => results.Second != results.Third)
                .Select(results => $"seed {seed}: {results.First}\n    expected {results.Second}\n    actual   {results.Third}"));
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
    }
}
