using System.Net.Sockets;
using Grid.Core.Tests.Formats.Oracles;
using Xunit;
using static Grid.Core.Tests.Commands.Differential.StreamReplies;

namespace Grid.Core.Tests.Commands.Differential;

/// <summary>Sends the same generated stream commands, including invalid ones, to the engine and to a real server.</summary>
/// <remarks>The server is Valkey if it is installed. GRID_REDIS_SERVER selects another one.</remarks>
public sealed class StreamDifferentialTests
{
    private const int Rounds = 6;
    private const int CommandsPerRound = 1200;

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task Replies_and_streams_equal_those_of_a_real_server(int seed, bool isResp3)
    {
        await using RedisServer process = await RedisServer.StartReferenceAsync();
        using RespConnection server = new(new UnixDomainSocketEndPoint(process.SocketPath), isResp3);
        StreamGenerator generator = new(new Random(seed));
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
}
