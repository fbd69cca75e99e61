using System.Net;
using Grid.Cluster.Tests.Resp.Differential;
using Grid.Core.Tests.Commands.Differential;

namespace Grid.Cluster.Tests.Resp.Following;

/// <summary>Sends random commands of all types to two databases of a server, alone, in transactions and from scripts.</summary>
internal sealed class RandomWriter(int seed)
{
    /// <summary>Keeps the sum of two keys of different shards at 0, so that half a transaction shows.</summary>
    private const string Transfer = "redis.call('DECR', 'from'); return redis.call('INCR', 'to')";

    private static readonly string[] Extra =
    [
        "XADD x MAXLEN ~ 20 * f v", "XADD x * f v", "XGROUP CREATE x g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 2 STREAMS x >",
        "XAUTOCLAIM x g other 0 0 COUNT 1", "XTRIM x MINID 5", "SET brief 1 PX 3", "APPEND brief x", "PEXPIRE brief 2", "PERSIST brief",
        "PEXPIRE h1 5", "MOVE l1 0", "MOVE l1 1", "COPY z1 z2 DB 1 REPLACE", "PUBLISH channel text",
    ];

    private readonly Random _random = new(seed);
    private readonly CommandGenerator _generator = new(new Random(seed), members: 40);

    /// <summary>The number of transfers, which is the value of the key <c>to</c> of database 0.</summary>
    public int Transfers { get; private set; }

    /// <summary>The connection blocks, so it gets a thread of its own instead of one that the silo needs.</summary>
    public Task WriteAsync(int port, int steps) =>
        Task.Factory.StartNew(() => Write(port, steps), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Avoids empty keys, extreme numbers, and the <see cref="KnownDifferences"/> of SORT.</summary>
    private string[] Next() =>
        _generator.Next() is var command && Array.TrueForAll(command, static word => word.Length is > 0 and < 19 && word != "ALPHA")
        && !(command[0] == "SORT" && command.Contains("GET"))
            ? command
            : Next();

    private void Write(int port, int steps)
    {
        using RespConnection server = new(new IPEndPoint(IPAddress.Loopback, port), isResp3: false);
        for (int step = 0; step < steps; step++, Transfers++)
        {
            server.Send("SELECT", $"{_random.Next(2)}");
            server.Send(Extra[_random.Next(Extra.Length)].Split(' '));
            server.Send(["EVAL", "return redis.pcall(unpack(ARGV))", "0", .. Next()]);
            server.Send("MULTI");
            server.Send(Next());
            server.Send(Next());
            server.Send("EXEC");
            if (Next() is var command && command[0] is not ['B', not 'I', ..])
                server.Send(command);
            server.Send("SELECT", "0");
            server.Send("EVAL", Transfer, "0");
        }
    }
}
