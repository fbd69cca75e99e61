using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Sync;

/// <summary>
/// Measures a full sync of redis-server under the same write load: <c>REPLICAOF</c>, diskless on both sides, with no delay and no
/// compression.
/// </summary>
internal static class SyncBenchRedis
{
    private static readonly TimeSpan SyncLimit = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    private static readonly string[] Settings =
    [
        "--appendonly", "no", "--rdbcompression", "no", "--loglevel", "warning", "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0", "--repl-diskless-load", "swapdb",
        "--client-output-buffer-limit", "replica 0 0 0",
    ];

    /// <summary>Loads the data and measures the sync of one replica.</summary>
    public static async Task<SyncRound> RunAsync(SyncBenchOptions options, int primaryPort, int replicaPort, Action<string> progress, CancellationToken cancellation)
    {
        using BenchFolder folder = BenchFolder.CreatePrivate();
        IPEndPoint primary = new(options.Address, primaryPort);
        IPEndPoint replica = new(options.ReplicaAddress, replicaPort);
        await using RedisServer primaryServer =
            await RedisServer.StartAsync(primary, folder.FullName, [], TextWriter.Null, Settings, cancellation);
        using RedisConnection connection = await RedisConnection.OpenAsync(primary, cancellation);
        long began = Stopwatch.GetTimestamp();
        await DataSetLoad.IntoAsync(connection, options.Data, options.Records, cancellation);
        progress($"redis-server: {options.Records:N0} records loaded in {Stopwatch.GetElapsedTime(began).TotalSeconds:0.0} s");
        await using RedisServer replicaServer =
            await RedisServer.StartAsync(replica, folder.FullName, options.ReplicaWithin, TextWriter.Null, Settings, cancellation);
        using RedisConnection replicaConnection = await RedisConnection.OpenAsync(replica, cancellation);
        return await SyncAsync(connection, replicaConnection, primary, options, cancellation);
    }

    private static async Task<SyncRound> SyncAsync(RedisConnection primary, RedisConnection replica, IPEndPoint primaryAt, SyncBenchOptions options, CancellationToken cancellation)
    {
        ReadOnlyMemory<byte> set = "SET"u8.ToArray();
        using SyncForeground foreground = new(options.Data, options.Records, options.Foreground, async (key, value) => await primary.CallAsync(set, key, value));
        await Task.Delay(options.Before, cancellation);
        ForegroundLatency before = foreground.Take();
        long began = Stopwatch.GetTimestamp();
        await replica.CallAsync($"REPLICAOF {primaryAt.Address} {primaryAt.Port}");
        while (await Field(replica, "master_link_status") != "up")
            await WaitAsync();

        // The link is up once the snapshot is loaded. The replica must still catch up with the writes made since.
        long offset = long.Parse(await Field(primary, "master_repl_offset"), CultureInfo.InvariantCulture);
        while (long.Parse(await Field(replica, "slave_repl_offset"), CultureInfo.InvariantCulture) < offset)
            await WaitAsync();
        return new SyncRound(Stopwatch.GetElapsedTime(began).TotalSeconds, before, foreground.Take(), null, null);

        Task WaitAsync() => Stopwatch.GetElapsedTime(began) < SyncLimit
            ? Task.Delay(Pause, cancellation)
            : throw new CommandException(ExitCode.Failed, $"redis-server did not sync within {SyncLimit.TotalMinutes} minutes.");
    }

    private static async Task<string> Field(RedisConnection server, string name)
    {
        string information = await server.CallAsync("INFO replication");
        return information.Split("\r\n").First(line => line.StartsWith(name + ":", StringComparison.Ordinal))[(name.Length + 1)..];
    }
}
