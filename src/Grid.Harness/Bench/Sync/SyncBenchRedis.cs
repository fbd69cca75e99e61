using System.Diagnostics;
using System.Globalization;
using System.Net;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Sync;

/// <summary>
/// Measures a full sync of redis-server with Grid's write load, number of replicas, TLS and persistence: <c>REPLICAOF</c>, with one
/// diskless snapshot for all replicas. Only Valkey compresses it.
/// </summary>
/// <param name="options">The options.</param>
/// <param name="folder">The parent of the servers' directories.</param>
/// <param name="certificates">The certificates, or null for no TLS.</param>
internal sealed class SyncBenchRedis(SyncBenchOptions options, string folder, BenchCertificates? certificates) : IAsyncDisposable
{
    private readonly List<RedisServer> _servers = [];
    private readonly List<RedisConnection> _connections = [];

    /// <summary>Whether to measure valkey-server with LZ4 instead.</summary>
    public bool IsValkey { get; init; }

    private string Program => IsValkey ? Comparisons.Valkey : "redis-server";

    /// <summary>Loads the data and measures the sync. The first port is the primary's, and each further one is a replica's.</summary>
    public async Task<SyncRound> RunAsync(int[] ports, Action<string> progress, CancellationToken cancellation)
    {
        IPEndPoint primaryAt = new(options.Address, ports[0]);
        RedisConnection primary = await StartAsync(primaryAt, [], cancellation);
        long began = Stopwatch.GetTimestamp();
        await DataSetLoad.IntoAsync(primary, options.Data, options.Records, cancellation);
        progress($"{Program}: {options.Records:N0} records loaded in {Stopwatch.GetElapsedTime(began).TotalSeconds:0.0} s");
        List<RedisConnection> replicas = [];
        foreach (int port in ports.Skip(1))
            replicas.Add(await StartAsync(new IPEndPoint(options.ReplicaAddress, port), options.ReplicaWithin, cancellation));
        return await SyncAsync(primary, replicas, primaryAt, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (RedisConnection connection in _connections)
            connection.Dispose();
        foreach (RedisServer server in _servers)
            await server.DisposeAsync();
    }

    private async Task<RedisConnection> StartAsync(IPEndPoint at, IReadOnlyList<string> within, CancellationToken cancellation)
    {
        string replicas = options.Replicas.ToString(CultureInfo.InvariantCulture);
        string[] cohort = options.Replicas == 1
            ? ["--repl-diskless-sync-delay", "0"]
            : ["--repl-diskless-sync-delay", "60", "--repl-diskless-sync-max-replicas", replicas];
        string[] settings =
        [
            "--appendonly", options.UsesDisk ? "yes" : "no", "--appendfsync", "everysec", "--auto-aof-rewrite-percentage", "0",
            "--rdbcompression", "no", "--loglevel", "warning", "--repl-diskless-sync", "yes", "--repl-diskless-load", "swapdb",
            "--client-output-buffer-limit", "replica 0 0 0", .. cohort, .. certificates?.RedisArguments(at.Port) ?? [],
            .. IsValkey ? ["--repl-compression", "lz4"] : (string[])[],
        ];
        string directory = Directory.CreateDirectory(Path.Combine(folder, $"{Program}-{at.Port}")).FullName;
        string path = IsValkey ? Comparisons.RequireValkey() : RedisServer.Expect();
        string[] command = [.. within, path, .. RedisServer.Arguments(at, directory), .. settings];
        _servers.Add(await RedisServer.StartAsync(command, at, directory, TextWriter.Null, cancellation));
        _connections.Add(await RedisConnection.OpenAsync(at, certificates, cancellation));
        return _connections[^1];
    }

    private async Task<SyncRound> SyncAsync(
        RedisConnection primary, List<RedisConnection> replicas, IPEndPoint primaryAt, CancellationToken cancellation)
    {
        ReadOnlyMemory<byte> set = "SET"u8.ToArray();
        using SyncForeground foreground = new(
            options.Data, options.Records, options.Foreground, async (key, value) => await primary.CallAsync(set, key, value));
        await Task.Delay(options.Before, cancellation);
        ForegroundLatency before = foreground.Take();
        long began = Stopwatch.GetTimestamp(), requested = began;
        await Task.WhenAll(replicas.Select(replica => replica.CallAsync($"REPLICAOF {primaryAt.Address} {primaryAt.Port}")));

        // A shared snapshot starts on a timer that fires once per second. That wait is not counted.
        while (replicas.Count > 1 && await NumberAsync(primary, "stats", "total_forks") == 0)
        {
            foreground.Take();
            began = Stopwatch.GetTimestamp();
            await WaitAsync();
        }

        foreach (RedisConnection replica in replicas)
        {
            while (await FieldAsync(replica, "replication", "master_link_status") != "up")
                await WaitAsync();
        }

        // A link is up once the snapshot is loaded. The replicas must still catch up with the writes made since.
        long offset = await NumberAsync(primary, "replication", "master_repl_offset");
        foreach (RedisConnection replica in replicas)
        {
            while (await NumberAsync(replica, "replication", "slave_repl_offset") < offset)
                await WaitAsync();
        }

        return new SyncRound(Stopwatch.GetElapsedTime(began).TotalSeconds, before, foreground.Take(), null, null) { BeganAt = began };

        Task WaitAsync() => Stopwatch.GetElapsedTime(requested) < SyncBench.SyncLimit
            ? Task.Delay(SyncBench.StatusPause, cancellation)
            : throw new CommandException(ExitCode.Failed, $"{Program} did not sync within {SyncBench.SyncLimit.TotalMinutes} minutes.");
    }

    private static async Task<long> NumberAsync(RedisConnection server, string section, string name) =>
        long.Parse(await FieldAsync(server, section, name), CultureInfo.InvariantCulture);

    private static async Task<string> FieldAsync(RedisConnection server, string section, string name)
    {
        string information = await server.CallAsync($"INFO {section}");
        return information.Split("\r\n").First(line => line.StartsWith(name + ":", StringComparison.Ordinal))[(name.Length + 1)..];
    }
}
