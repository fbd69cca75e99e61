using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Formats.Buffers;
using Grid.Replication.Consensus;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Benchmarks.Registers;

/// <summary>
/// Compares a metadata write that three voters persist with the same write to <c>redis-server</c> with <c>appendfsync always</c>,
/// interleaved on the same disk. Also measures reads, which are the only work of an idle cluster's voters. The voters run in this process
/// and communicate over loopback.
/// </summary>
internal static class RecordCost
{
    public const string CommandName = "records";

    private const int Turns = 40;
    private const int WritesPerTurn = 25;
    private const int Reads = 20_000;
    private const int FirstPort = 28501;
    private const int RedisPort = 28500;
    private static readonly byte[] Record = new byte[500];

    public static async Task RunAsync()
    {
        DirectoryInfo home = Directory.CreateTempSubdirectory("grid-records-");
        using CancellationTokenSource ending = new();
        using Process redis = Process.Start("redis-server", ["--port", $"{RedisPort}", "--bind", "127.0.0.1", "--dir", home.FullName, "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--logfile", Path.Combine(home.FullName, "redis.log")]);
        try
        {
            RegisterNode[] nodes = [.. Enumerable.Range(0, 3).Select(i => Node(i, home))];
            foreach (RegisterNode node in nodes)
                _ = new Listener(node, ending.Token).RunAsync();
            await Task.WhenAll(nodes.Select(node => node.JoinAsync(ending.Token)));
            if (!await nodes[0].ChangeVotersAsync(nodes[0].Set!, [.. nodes.Select(static node => node.Self)], ending.Token))
                throw new InvalidOperationException("Three voters were not agreed on.");
            using RedisClient client = await RedisClient.ConnectAsync();
            await MeasureAsync(nodes[1], client, ending.Token);
            await MeasureReadsAsync(nodes[1], ending.Token);
            await ending.CancelAsync();
            foreach (RegisterNode node in nodes)
                await node.DisposeAsync();
        }
        finally
        {
            redis.Kill();
            await redis.WaitForExitAsync();
            home.Delete(recursive: true);
        }
    }

    private static async Task MeasureAsync(RegisterNode node, RedisClient redis, CancellationToken cancellation)
    {
        List<double> ours = [], theirs = [];
        RegisterValue? value = null;
        for (int turn = 0; turn < Turns; turn++)
        {
            long began = Stopwatch.GetTimestamp();
            for (int i = 0; i < WritesPerTurn; i++)
                value = await node.TryWriteAsync("record", value, Record, cancellation) ?? throw new InvalidOperationException("Somebody else wrote the record.");
            ours.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds / WritesPerTurn);
            began = Stopwatch.GetTimestamp();
            for (int i = 0; i < WritesPerTurn; i++)
                await redis.SetAsync(Record);
            theirs.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds / WritesPerTurn);
        }

        double[] ratios = [.. ours.Zip(theirs, static (one, other) => one / other).Order()];
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"a record of {Record.Length} B, medians of {Turns} turns: three silos {Median(ours):0.00} ms, redis-server {Median(theirs):0.00} ms; {ratios[Turns / 2]:0.00} times, quartiles {ratios[Turns / 4]:0.00} and {ratios[Turns * 3 / 4]:0.00}"));
    }

    /// <summary>Measures the CPU time of reads, for the caller and the voters together.</summary>
    private static async Task MeasureReadsAsync(RegisterNode node, CancellationToken cancellation)
    {
        for (int i = 0; i < Reads; i++)
            await node.ReadAsync("record", cancellation);
        TimeSpan before = Environment.CpuUsage.TotalTime;
        for (int i = 0; i < Reads; i++)
            await node.ReadAsync("record", cancellation);
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"a read: {(Environment.CpuUsage.TotalTime - before).TotalMicroseconds / Reads:0} us of CPU time, of all silos together"));
    }

    private static double Median(List<double> all) => all.Order().ElementAt(all.Count / 2);

    private static RegisterNode Node(int number, DirectoryInfo home)
    {
        RegisterSettings settings = new()
        {
            ClusterId = "benchmark",
            ServiceId = "benchmark",
            Address = new IPEndPoint(IPAddress.Loopback, FirstPort + number),
            Silos = [new HostPort("127.0.0.1", FirstPort)],
            Folder = Path.Combine(home.FullName, $"voter-{number}"),
        };
        return new RegisterNode(settings, new VoterHost(settings.Folder, NullLogger<VoterHost>.Instance), NullLogger<RegisterNode>.Instance);
    }

    /// <summary>A stand-in for the silo's listener.</summary>
    private sealed class Listener(RegisterNode node, CancellationToken ending)
    {
        public async Task RunAsync()
        {
            using TcpListener listener = new(node.Settings.Address);
            listener.Start();
            while (!ending.IsCancellationRequested)
                _ = AnswerAsync(await listener.AcceptTcpClientAsync(ending));
        }

        private async Task AnswerAsync(TcpClient client)
        {
            using TcpClient connected = client;
            client.NoDelay = true;
            Stream stream = client.GetStream();
            await stream.ReadExactlyAsync(new byte[VoterFrame.Opening.Length], ending);
            while (await VoterFrame.ReadAsync(stream, ending) is { } frame)
            {
                PooledBuffer answer = VoterFrame.Begin(frame.Call, frame.Kind);
                await node.Peers.AnswerAsync(frame, answer);
                VoterFrame.End(answer);
                await stream.WriteAsync(answer.Memory, ending);
                answer.Release();
            }
        }
    }

    /// <summary>A single connection that sets one key.</summary>
    private sealed class RedisClient(TcpClient client) : IDisposable
    {
        private readonly byte[] _answer = new byte[5];

        public static async Task<RedisClient> ConnectAsync()
        {
            for (int attempt = 0; ; attempt++)
            {
                TcpClient client = new() { NoDelay = true };
                try
                {
                    await client.ConnectAsync(IPAddress.Loopback, RedisPort);
                    return new RedisClient(client);
                }
                catch (SocketException) when (attempt < 100)
                {
                    client.Dispose();
                    await Task.Delay(50);
                }
            }
        }

        public async Task SetAsync(byte[] value)
        {
            byte[] header = System.Text.Encoding.ASCII.GetBytes($"*3\r\n$3\r\nSET\r\n$6\r\nrecord\r\n${value.Length}\r\n");
            await client.GetStream().WriteAsync((byte[])[.. header, .. value, (byte)'\r', (byte)'\n']);
            await client.GetStream().ReadExactlyAsync(_answer);
        }

        public void Dispose() => client.Dispose();
    }
}
