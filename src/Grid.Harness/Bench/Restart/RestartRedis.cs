using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;
using Grid.Harness.Bench.Sync;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Restart;

/// <summary>Measures how quickly redis-server recovers the same data from an RDB snapshot or an append-only file.</summary>
internal static class RestartRedis
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(5);

    /// <summary>Loads the data, persists it, and restarts the server.</summary>
    public static async Task<RestartedServer> RunAsync(RestartOptions options, bool fromLog, Action<string> progress, CancellationToken cancellation)
    {
        string name = fromLog ? "redis-server, AOF" : "redis-server, RDB";
        string folder = Directory.CreateDirectory(Path.Combine(options.Folder, fromLog ? "redis-aof" : "redis-rdb")).FullName;
        IPEndPoint at = new(IPAddress.Loopback, FreePorts.Find(1)[0]);
        string[] settings = ["--loglevel", "warning", "--appendonly", fromLog ? "yes" : "no"];
        double loadSeconds;
        await using (RedisServer server = await RedisServer.StartAsync(at, folder, [], TextWriter.Null, settings, cancellation))
        {
            using RedisConnection connection = await RedisConnection.OpenAsync(at, cancellation);
            long began = Stopwatch.GetTimestamp();
            await DataSetLoad.IntoAsync(connection, options.Data, options.Records, cancellation);
            loadSeconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
            progress(string.Create(CultureInfo.InvariantCulture, $"{name}: written in {loadSeconds:0.0} s"));
            if (fromLog)
                await UntilLogIsAtRestAsync(connection, cancellation);
            else
                await connection.CallAsync("SAVE").WaitAsync(cancellation);
        }

        long diskBytes = RestartBench.SizeOf(folder);
        List<RestartTimes> rounds = [];
        while (rounds.Count < options.Rounds)
        {
            long began = Stopwatch.GetTimestamp();
            await using RedisServer server = await RedisServer.StartAsync(at, folder, [], TextWriter.Null, settings, cancellation);
            using RedisConnection connection = await RedisConnection.OpenAsync(at, cancellation);
            await UntilLoadedAsync(connection, options, cancellation);
            double first = Stopwatch.GetElapsedTime(began).TotalSeconds;
            string entries = await connection.CallAsync("DBSIZE");
            rounds.Add(new RestartTimes(first, Stopwatch.GetElapsedTime(began).TotalSeconds));
            progress(string.Create(CultureInfo.InvariantCulture, $"{name}: all data after {first:0.00} s"));
            if (entries != options.Records.ToString(CultureInfo.InvariantCulture))
                throw new CommandException(ExitCode.Failed, $"{name} has {entries} of {options.Records} records after a restart.");
        }

        return new RestartedServer(name, loadSeconds, diskBytes, rounds);
    }

    /// <summary>Waits for the first successful read. redis-server rejects reads until it has loaded all data.</summary>
    private static async Task UntilLoadedAsync(RedisConnection connection, RestartOptions options, CancellationToken cancellation)
    {
        byte[] key = new byte[DataSet.KeyBytes];
        options.Data.WriteKey(0, key);
        string get = $"GET {Encoding.ASCII.GetString(key)}";
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                await connection.CallAsync(get).WaitAsync(cancellation);
                return;
            }
            catch (IOException loading) when (loading.Message.Contains("LOADING", StringComparison.Ordinal) && Stopwatch.GetElapsedTime(began) < Limit)
            {
                await Task.Delay(Pause, cancellation);
            }
        }
    }

    /// <summary>Waits for any AOF rewrite that the load triggered.</summary>
    private static async Task UntilLogIsAtRestAsync(RedisConnection connection, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            string state = await connection.CallAsync("INFO persistence").WaitAsync(cancellation);
            if (state.Contains("aof_rewrite_in_progress:0", StringComparison.Ordinal) && state.Contains("aof_rewrite_scheduled:0", StringComparison.Ordinal))
                return;
            if (Stopwatch.GetElapsedTime(began) > Limit)
                throw new CommandException(ExitCode.Failed, $"redis-server is still rewriting its append-only file after {Limit.TotalMinutes} minutes.");
            await Task.Delay(TimeSpan.FromMilliseconds(100), cancellation);
        }
    }
}
