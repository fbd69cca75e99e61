using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Disks;

/// <summary>Three silo processes with data directories, and writers that record their acknowledged writes.</summary>
internal static class DiskCluster
{
    public const int FlushMs = 200;

    public static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(90);

    /// <summary>
    /// Starts silos that wait for a slow restart instead of rebuilding its copies elsewhere. A silo that stalls for a few seconds is not
    /// declared dead, but one whose process has exited is, immediately.
    /// </summary>
    public static Task<GridProcesses> StartAsync(TemporaryDirectory home, int silos, params string[] more) => GridProcesses.StartAsync(
        home.Sub("grid"),
        silos,
        ["--Clustering:Provider=Embedded", "--Grid:ShardCount=4", "--Grid:Rebalance=false", $"--Grid:BootstrapSilos={silos}", $"--Grid:FlushMs={FlushMs}", "--Grid:NodeLeftDelayMs=600000", "--Grid:ProbesMissedMax=10", $"--Grid:DataDirectory={home.Sub("data")}", .. more]);

    /// <summary>Waits until every shard has a primary and the desired number of copies, all on disk.</summary>
    public static Task<ClusterStatus> UntilHealthyAsync(GridProcesses cluster, int silos, int copies = 2) => cluster.UntilAsync(
        $"{silos} silos have all shards, also on disk",
        WaitLimit,
        status => status.Silos.Count(static silo => silo.State == "Active") == silos && GridProcesses.IsWhole(status, copies) && status.Silos.Where(static silo => silo.State == "Active").All(static silo => silo.Disk is { CopiesMissing: 0, Trouble: null }));

    /// <summary>Waits until all silos have flushed everything that has been acknowledged so far, without forcing a flush.</summary>
    public static async Task UntilOnDiskAsync(GridProcesses cluster)
    {
        long moment = Stopwatch.GetTimestamp(), askedAt = moment;
        await cluster.UntilAsync("what has been acknowledged is on disk", WaitLimit, status =>
        {
            // Data that was on disk when a silo was polled is still there. The reported value is rounded down.
            double passedMs = Stopwatch.GetElapsedTime(moment, askedAt).TotalMilliseconds;
            askedAt = Stopwatch.GetTimestamp();
            return status.Silos.All(silo => silo.Disk is { CopiesMissing: 0 } disk && disk.LagMs + 1 <= passedMs);
        });
    }

    /// <summary>Asserts that there were no full syncs other than the given earlier ones.</summary>
    public static void ExpectNoFullSync(GridProcesses cluster, int processes, string[] before)
    {
        string[] more = [.. FullSyncs(cluster, processes).Except(before)];
        if (more.Length == 0)
            return;
        IEnumerable<string> log = Enumerable.Range(0, processes)
            .SelectMany(process => cluster.Silo(process).Output.Split('\n').Select(line => $"{line} (process {process})"))
            .Where(static line => line.Contains(": Grid.", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal);
        Assert.Fail($"Full syncs were needed:\n{string.Join('\n', more)}\n\nThe silos logged:\n{string.Join('\n', log)}");
    }

    /// <summary>Returns the full syncs so far, with their reasons from the log.</summary>
    public static string[] FullSyncs(GridProcesses cluster, int processes) =>
        [.. Enumerable.Range(0, processes).SelectMany(process => cluster.Silo(process).Output.Split('\n')).Where(static line => line.Contains("FullSyncNeeded", StringComparison.Ordinal))];
}

/// <summary>Writes increasing numbers to its own keys until it is stopped. It is paced to leave CPU time for the silos.</summary>
internal sealed class NumberWriter : IAsyncDisposable
{
    /// <summary>The minimum interval between writes.</summary>
    public const int PaceMs = 5;

    private const int Keys = 16;

    private readonly byte[][] _keys;
    private readonly long[] _acknowledged = new long[Keys];
    private readonly List<(int Key, long Number)> _log = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    public NumberWriter(IGrid grid, string name, Durability durability)
    {
        _keys = [.. Enumerable.Range(0, Keys).Select(key => Encoding.UTF8.GetBytes($"{name}:{key}"))];
        _running = Task.Run(() => RunAsync(grid.GetKeyspace("default"), durability));
    }

    public int Count
    {
        get
        {
            lock (_log)
                return _log.Count;
        }
    }

    /// <summary>The reason that the last write failed, for assertion messages.</summary>
    public string? Failure { get; private set; }

    /// <summary>Stops the writer.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    /// <summary>Asserts that every key has at least the last number that was acknowledged.</summary>
    public async Task ExpectAsync(IGrid grid)
    {
        IKeyspace keyspace = grid.GetKeyspace("default");
        foreach ((int key, long number) in _log)
            _acknowledged[key] = number;
        for (int key = 0; key < Keys; key++)
        {
            byte[]? value = await keyspace.GetAsync(_keys[key], cancellationToken: TestContext.Current.CancellationToken);
            long found = value is null ? 0 : long.Parse(Encoding.UTF8.GetString(value), CultureInfo.InvariantCulture);
            Assert.True(found >= _acknowledged[key], $"{Encoding.UTF8.GetString(_keys[key])} is {found}, and {_acknowledged[key]} was acknowledged.");
        }
    }

    private async Task RunAsync(IKeyspace keyspace, Durability durability)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(PaceMs));
        for (long number = 1; !_stop.IsCancellationRequested; number++)
        {
            int key = (int)(number % Keys);
            try
            {
                await keyspace.SetAsync(_keys[key], Encoding.UTF8.GetBytes(number.ToString(CultureInfo.InvariantCulture)), options: new CallOptions { Durability = durability }, cancellationToken: _stop.Token);
                lock (_log)
                    _log.Add((key, number));
            }
            catch (Exception failure) when (failure is GridException or OrleansException or OperationCanceledException)
            {
                // A failed write carries no guarantee.
                Failure = failure.Message;
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }
}
