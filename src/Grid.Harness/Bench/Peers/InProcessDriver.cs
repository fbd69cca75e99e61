namespace Grid.Harness.Bench.Peers;

/// <summary>Generates load with the server's .NET clients in this process.</summary>
internal sealed class InProcessDriver(IPeerServer server) : ILoadDriver
{
    /// <summary>Each MSET is a transaction on nearly all shards. Many at once can time out on a cluster that has just started.</summary>
    private const int PreloadCalls = 8;

    public async Task PreloadAsync(PeersRow row, int keys, CancellationToken cancellation)
    {
        ILoadStore store = await ConnectAsync(row with { Clients = 1 }, cancellation);
        await new LoadBench(store, new LoadBenchOptions { Keys = keys, Outstanding = PreloadCalls }).PreloadAsync(cancellation);
    }

    public async Task<LoadSample> RunAsync(PeersRow row, LoadBenchOptions load, CancellationToken cancellation)
    {
        LoadBench bench = new(await ConnectAsync(row, cancellation), load) { CallsPerSecond = row.CallsPerSecond };
        TimeSpan before = Environment.CpuUsage.TotalTime;
        LoadResult result = await bench.RunAsync(cancellation);
        return LoadSample.Of([result], Environment.CpuUsage.TotalTime - before);
    }

    private Task<ILoadStore> ConnectAsync(PeersRow row, CancellationToken cancellation) => row.Workload is { } workload
        ? server.ConnectAsync(row.Clients, workload, cancellation)
        : server.ConnectAsync(row.Clients, cancellation);
}
