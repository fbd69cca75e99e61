using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Sync;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Memory;

/// <summary>
/// Measures how much the resident memory of servers grows with their data. Each measurement has a new process, so that it cannot reuse
/// memory that another one freed. One server at a time starts or is loaded, while the others settle.
/// </summary>
internal sealed class MemoryBench(MemoryOptions options, Action<string> progress) : IDisposable
{
    private const int MaxServers = 12;

    /// <summary>
    /// A silo gets this many times the keys, because the memory of its runtime varies by several MB. A power of two leaves its hash tables
    /// as full as they would be otherwise.
    /// </summary>
    private const int GridScale = 4;
    private const string UsedMemoryField = "used_memory:";

    /// <summary>The time limit of a load for each MB of a silo's data, and of any other call.</summary>
    private static readonly TimeSpan CallLimit = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _busy = new(1);
    private readonly ConcurrentDictionary<string, string> _versions = new();
    private readonly ConcurrentDictionary<(MemoryData Data, string Server), MemoryServerReport> _results = new();

    /// <summary>Runs all rows. Always stops the processes that it started.</summary>
    /// <param name="missing">The programs that are not installed.</param>
    /// <param name="cancellation">Cancels the run.</param>
    /// <exception cref="CommandException">A server failed.</exception>
    public async Task<MemoryReport> RunAsync(IReadOnlyList<string> missing, CancellationToken cancellation)
    {
        long dataBytes = options.Megabytes * 1_000_000L;
        MemoryData[] rows = [.. options.Types.SelectMany(type => options.Sizes.Select(size => new MemoryData(type, size, dataBytes)))];
        await Parallel.ForEachAsync(
            rows.SelectMany(data => options.Peers.Select(peer => (Data: data, Peer: peer))),
            new ParallelOptions { MaxDegreeOfParallelism = MaxServers, CancellationToken = cancellation },
            (work, token) => new ValueTask(RunServerAsync(work.Data, work.Peer, token)));
        return new MemoryReport([.. rows.Select(ReportOf)], new SortedDictionary<string, string>(_versions, StringComparer.Ordinal), missing);
    }

    public void Dispose() => _busy.Dispose();

    private static async Task<bool> HasTypeAsync(RedisConnection connection, MemoryType type, CancellationToken cancellation)
    {
        try
        {
            await connection.CallAsync($"{type.LengthCommand} absent").WaitAsync(CallLimit, cancellation);
            return true;
        }
        catch (IOException failure) when (failure.Message.Contains("unknown command", StringComparison.OrdinalIgnoreCase))
        {
            return false;
        }
    }

    private MemoryRowReport ReportOf(MemoryData data)
    {
        IEnumerable<MemoryServerReport?> servers = options.Peers.Select(peer => _results.GetValueOrDefault((data, peer.Name)));
        return new MemoryRowReport(data.Type.Name, data.Size, data.Keys, [.. servers.OfType<MemoryServerReport>()])
        {
            EstimatedBytesPerKey = data.EstimatedBytesPerKey,
        };
    }

    private async Task RunServerAsync(MemoryData row, Peer peer, CancellationToken cancellation)
    {
        MemoryData data = peer.Name == Peer.Ours ? row with { Scale = GridScale } : row;
        string what = $"{data.Type.Name} of {Amounts.Count(data.Size)}: {peer.Name}";
        using BenchFolder folder = BenchFolder.CreatePrivate();
        IPeerServer? server = null;
        try
        {
            // An idle silo compacts its heap, so that the garbage of the load does not count as data.
            PeersSetup setup = PeersSetup.Resp with { ExpectedKeys = data.Keys, SiloSettings = [("Silo:CompactHeapWhenIdle", true)] };
            await RunAloneAsync(async () => server = await peer.StartAsync(setup, folder.FullName, cancellation), cancellation);
            _versions[peer.Name] = server!.Version;
            using RedisConnection connection = await RedisConnection.OpenAsync(server.RespPort, cancellation);
            if (!await HasTypeAsync(connection, data.Type, cancellation))
                return;
            Usage before = await MeasureAfterAsync(() => data.WarmUpAsync(connection, cancellation), server, connection, cancellation);
            Usage after = await MeasureAfterAsync(() => data.LoadAsync(connection, cancellation), server, connection, cancellation);
            double residentBytes = (double)(after.ResidentBytes - before.ResidentBytes) / data.Keys;
            double? usedBytes = (double?)(after.UsedBytes - before.UsedBytes) / data.Keys;
            _results[(row, peer.Name)] = new MemoryServerReport(peer.Name, residentBytes, usedBytes, before.ResidentBytes);
            progress($"{what} {Amounts.Count(residentBytes)} bytes per key");
        }
        catch (Exception failure) when (failure is IOException or TimeoutException or SocketException)
        {
            throw new CommandException(ExitCode.Failed, $"{what} failed: {failure.Message}", failure);
        }
        finally
        {
            if (server is not null)
                await server.DisposeAsync();
        }
    }

    private async Task<Usage> MeasureAfterAsync(Func<Task> load, IPeerServer server, RedisConnection connection, CancellationToken cancellation)
    {
        // The first call compiles code, which must not count as growth.
        await connection.CallAsync("INFO memory").WaitAsync(CallLimit, cancellation);
        await RunAloneAsync(() => load().WaitAsync(CallLimit * options.Megabytes * GridScale, cancellation), cancellation);
        await Task.Delay(options.Settle, cancellation);
        string info = await connection.CallAsync("INFO memory").WaitAsync(CallLimit, cancellation);
        string? used = info.Split("\r\n").FirstOrDefault(static line => line.StartsWith(UsedMemoryField, StringComparison.Ordinal));
        using Process process = Process.GetProcessById(server.Processes.Single());
        return new Usage(process.WorkingSet64, used is null ? null : long.Parse(used[UsedMemoryField.Length..], CultureInfo.InvariantCulture));
    }

    private async Task RunAloneAsync(Func<Task> work, CancellationToken cancellation)
    {
        await _busy.WaitAsync(cancellation);
        try
        {
            await work();
        }
        finally
        {
            _busy.Release();
        }
    }

    private readonly record struct Usage(long ResidentBytes, long? UsedBytes);
}
