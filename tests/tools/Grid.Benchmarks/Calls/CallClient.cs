using System.Buffers;
using System.Text;
using Grid.Formats.Commands;
using Grid.Harness;
using Grid.Harness.Bench.Sync;

namespace Grid.Benchmarks.Calls;

/// <summary>Makes the calls of one row, at one size, to one product.</summary>
internal sealed class CallClient(CallServers servers, CallRow row, int size, CancellationToken cancellation) : IAsyncDisposable
{
    /// <summary>The number of different pipelines, which are encoded in advance and sent in turn.</summary>
    private const int Pipelines = 10;
    private const int LoadDepth = 500;

    /// <summary>The connection of the calls, and then those that wait.</summary>
    private readonly List<RedisConnection> _connections = [];
    private readonly List<Task> _waits = [];
    private readonly Pipeline[] _pipelines = [.. Enumerable.Range(0, Pipelines * row.Depth).Chunk(row.Depth)
        .Select(calls => Encode(calls.Select(call => row.Call(size, call))))];
    private int _sent;

    /// <summary>Replaces the product's data with the row's, and makes the first calls.</summary>
    /// <returns>The part of their replies that must be the same for every product.</returns>
    public async Task<string[]> StartAsync()
    {
        _connections.Add(await RedisConnection.OpenAsync(servers.RespPort, cancellation));
        await SendAsync(Encode(["FLUSHALL SYNC"]));
        foreach (string[] commands in row.Data(size).Chunk(LoadDepth))
            await SendAsync(Encode(commands));
        while (row.Waiting is not null && _waits.Count < size)
        {
            _connections.Add(await RedisConnection.OpenAsync(servers.RespPort, cancellation));
            _waits.Add(_connections[^1].CallAsync(row.Waiting(size)));
        }

        string[] replies = [.. (await CallAsync()).SelectMany(Flatten)];
        return row.Match switch
        {
            ReplyMatch.Exact => replies,
            ReplyMatch.AnyOrder => [.. replies.Order(StringComparer.Ordinal)],
            _ => [],
        };
    }

    /// <summary>Calls for at least a duration, and returns the servers' CPU time for each call, in microseconds.</summary>
    public async Task<double> MeasureAsync(TimeSpan duration)
    {
        await WaitForReplicasAsync();
        int before = _sent;
        TimeSpan cpu = await servers.MeasureAsync(async elapsed =>
        {
            do
                await CallAsync();
            while (elapsed() < duration);
            await WaitForReplicasAsync();
        });
        return cpu.TotalMicroseconds / (_sent - before) / row.Depth;
    }

    public async ValueTask DisposeAsync()
    {
        // This can be a connection's reading thread, which can't wait for its own exit.
        await Task.Yield();
        _connections.ForEach(static connection => connection.Dispose());
    }

    private static Pipeline Encode(IEnumerable<string> calls)
    {
        ArrayBufferWriter<byte> bytes = new();
        string[] commands = [.. calls.SelectMany(static call => call.Split(';', StringSplitOptions.TrimEntries))];
        foreach (string command in commands)
            RedisConnection.Write(bytes, [.. command.Split(' ').Select(static word => Encoding.ASCII.GetBytes(word))]);
        return new Pipeline(bytes.WrittenMemory, commands.Length);
    }

    /// <summary>Lists the values of a reply. The connection doesn't check for errors inside one, such as those of <c>EXEC</c>.</summary>
    private static IEnumerable<string> Flatten(RespReply reply) => reply.IsError
        ? throw new IOException($"A reply contains an error: {reply.Text}")
        : [$"{reply.Type} {reply.Items.Count} {reply.Number} {reply.Text}", .. reply.Items.SelectMany(Flatten)];

    private async Task<RespReply[]> CallAsync()
    {
        RespReply[] replies = await SendAsync(_pipelines[_sent++ % Pipelines]);
        while (row.FollowsCursor && replies[0].Items[0].Text is not "0" and var cursor)
            replies = await SendAsync(Encode([row.Call(size, 0).Replace("SCAN 0", $"SCAN {cursor}", StringComparison.Ordinal)]));
        if (row.Waiting is not null)
        {
            Task woken = await Task.WhenAny(_waits).WaitAsync(HarnessClient.BenchCallTimeout, cancellation);
            await woken;
            int index = _waits.IndexOf(woken);
            _waits[index] = _connections[1 + index].CallAsync(row.Waiting(size));
        }

        return replies;
    }

    /// <summary>Valkey replies before its replicas have done their work, which would then count in the wrong round.</summary>
    private Task WaitForReplicasAsync() =>
        servers.Replicas > 0 ? SendAsync(Encode([$"WAIT {servers.Replicas} 0"])) : Task.CompletedTask;

    private Task<RespReply[]> SendAsync(Pipeline pipeline) =>
        _connections[0].SendAsync(pipeline.Bytes, pipeline.Commands).WaitAsync(HarnessClient.BenchCallTimeout, cancellation);

    private readonly record struct Pipeline(ReadOnlyMemory<byte> Bytes, int Commands);
}
