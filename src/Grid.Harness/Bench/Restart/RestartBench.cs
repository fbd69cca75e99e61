using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using Grid.Client;
using Grid.Harness.Bench.Sync;
using Grid.Server;

namespace Grid.Harness.Bench.Restart;

/// <summary>Measures recovery from disk, either for a single silo or in a rolling restart.</summary>
internal sealed class RestartBench(RestartOptions options, Action<string> progress)
{
    private const string Keyspace = "bench";
    private const int Samples = 1000;

    private long _dataBytes;

    /// <summary>Runs all measurements, one server at a time. Always stops the processes that it started.</summary>
    public async Task<RestartReport> RunAsync(CancellationToken cancellation)
    {
        List<RestartedServer> servers = [];
        List<RestartedSilo> silos = [];
        if (options.Silos > 1)
        {
            silos.AddRange(await RestartOneByOneAsync(cancellation));
        }
        else
        {
            servers.Add(await RestartAloneAsync(cancellation));
            if (options.Redis)
            {
                servers.Add(await RestartRedis.RunAsync(options, fromLog: false, progress, cancellation));
                servers.Add(await RestartRedis.RunAsync(options, fromLog: true, progress, cancellation));
            }
        }

        return new RestartReport(options.Data.Name, options.Records, _dataBytes, servers, silos);
    }

    /// <summary>Returns the total size of the files in a directory, in bytes.</summary>
    public static long SizeOf(string folder) => new DirectoryInfo(folder).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length);

    private async Task<RestartedServer> RestartAloneAsync(CancellationToken cancellation)
    {
        await using ServedSilos silos = NewSilos(out string folder);
        double loadSeconds = await LoadAsync(silos, cancellation);
        List<RestartTimes> rounds = [];
        await silos.StopAsync(0);
        long diskBytes = SizeOf(folder);
        while (true)
        {
            long began = Stopwatch.GetTimestamp();
            silos.Begin(0);
            await silos.UntilListensAsync(0, cancellation);
            await using HarnessClient client = await silos.ConnectAsync(cancellation);
            IKeyspace keyspace = client.Grid.GetKeyspace(Keyspace);
            await keyspace.GetAsync(KeyOf(0), cancellationToken: cancellation);
            double first = Stopwatch.GetElapsedTime(began).TotalSeconds;
            long entries = (await keyspace.GetStatisticsAsync(cancellationToken: cancellation)).Entries;
            rounds.Add(new RestartTimes(first, Stopwatch.GetElapsedTime(began).TotalSeconds));
            progress(string.Create(CultureInfo.InvariantCulture, $"grid: first read after {rounds[^1].First:0.00} s, all data after {rounds[^1].All:0.00} s"));
            await CheckAsync(keyspace, entries, cancellation);
            if (rounds.Count == options.Rounds)
                return new RestartedServer("grid", loadSeconds, diskBytes, rounds);
            await silos.StopAsync(0);
        }
    }

    private async Task<IReadOnlyList<RestartedSilo>> RestartOneByOneAsync(CancellationToken cancellation)
    {
        await using ServedSilos silos = NewSilos(out _);
        await LoadAsync(silos, cancellation);
        List<RestartedSilo> restarted = [];
        for (int silo = 0; silo < options.Silos; silo++)
        {
            // Connect through a silo that keeps running.
            await using HarnessClient client = await silos.ConnectAsync(cancellation, (silo + 1) % options.Silos);
            (long began, long bytes) = (Stopwatch.GetTimestamp(), NetworkBytes());
            await silos.StopAsync(silo);
            silos.Begin(silo);
            await silos.UntilUpAsync(silo, cancellation);
            await silos.UntilHealthyAsync(client.Operator, cancellation);
            restarted.Add(new RestartedSilo(silo, Stopwatch.GetElapsedTime(began).TotalSeconds, NetworkBytes() - bytes));
            progress(string.Create(CultureInfo.InvariantCulture, $"silo {silo}: recovered after {restarted[^1].Seconds:0.0} s, {restarted[^1].NetworkBytes / 1e6:N1} MB of network traffic"));
            IKeyspace keyspace = client.Grid.GetKeyspace(Keyspace);
            await CheckAsync(keyspace, (await keyspace.GetStatisticsAsync(cancellationToken: cancellation)).Entries, cancellation);
        }

        return restarted;
    }

    private ServedSilos NewSilos(out string data)
    {
        data = Path.Combine(options.Folder, "grid");
        return new ServedSilos(options.Silos, options.Folder, [("Grid:DataDirectory", data), ("Grid:Replicas", Math.Min(1, options.Silos - 1)), ("Grid:MinInSync", 0), .. options.Settings]) { Keepers = options.Silos };
    }

    /// <summary>Starts all silos, loads the records, and waits until all copies are on disk.</summary>
    private async Task<double> LoadAsync(ServedSilos silos, CancellationToken cancellation)
    {
        // No silo is up until a quorum of voters is running, so start all of them before waiting.
        for (int silo = 0; silo < options.Silos; silo++)
            silos.Begin(silo);
        for (int silo = 0; silo < options.Silos; silo++)
            await silos.UntilUpAsync(silo, cancellation);
        await using HarnessClient client = await silos.ConnectAsync(cancellation);
        await silos.UntilHealthyAsync(client.Operator, cancellation);
        long began = Stopwatch.GetTimestamp();
        _dataBytes = await DataSetLoad.IntoAsync(client.Grid.GetKeyspace(Keyspace), options.Data, options.Records, cancellation);
        double seconds = Stopwatch.GetElapsedTime(began).TotalSeconds;
        progress(string.Create(CultureInfo.InvariantCulture, $"grid: {options.Records:N0} records, {_dataBytes:N0} bytes, written in {seconds:0.0} s"));
        await silos.UntilHealthyAsync(client.Operator, cancellation);
        return seconds;
    }

    /// <summary>Verifies the number of records and a sample of their values.</summary>
    private async Task CheckAsync(IKeyspace keyspace, long entries, CancellationToken cancellation)
    {
        if (entries != options.Records)
            throw new CommandException(ExitCode.Failed, string.Create(CultureInfo.InvariantCulture, $"found {entries:N0} of {options.Records:N0} records after a restart."));
        byte[] expected = new byte[DataSet.ValueBytesMax];
        for (int sample = 0; sample < Samples; sample++)
        {
            long record = options.Records * sample / Samples;
            int length = options.Data.WriteValue(record, expected);
            byte[]? found = await keyspace.GetAsync(KeyOf(record), cancellationToken: cancellation);
            if (!found.AsSpan().SequenceEqual(expected.AsSpan(0, length)))
                throw new CommandException(ExitCode.Failed, string.Create(CultureInfo.InvariantCulture, $"record {record} is {(found is null ? "missing" : "different")} after a restart."));
        }
    }

    private byte[] KeyOf(long record)
    {
        byte[] key = new byte[DataSet.KeyBytes];
        options.Data.WriteKey(record, key);
        return key;
    }

    private static long NetworkBytes() => NetworkInterface.GetAllNetworkInterfaces()
        .Where(static one => one.NetworkInterfaceType == NetworkInterfaceType.Loopback).Sum(static one => one.GetIPStatistics().BytesReceived);
}
