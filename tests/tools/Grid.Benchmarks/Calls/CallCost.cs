using Grid.Harness.Bench.Peers;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Server;

namespace Grid.Benchmarks.Calls;

/// <summary>Measures the rows on Grid and on Valkey, in interleaved rounds.</summary>
/// <param name="rows">The rows.</param>
/// <param name="rounds">The number of rounds of each row and size.</param>
/// <param name="duration">The duration of one product's round.</param>
/// <param name="warmUp">The warm-up of each cluster of Grid.</param>
/// <param name="run">Receives the progress.</param>
internal sealed class CallCost(IReadOnlyList<CallRow> rows, int rounds, TimeSpan duration, TimeSpan warmUp, BenchRun run)
{
    /// <summary>The runtime compiles a busy method twice, so the warm-up visits each row several times.</summary>
    private const int WarmUpPasses = 3;

    private static readonly int[] Scales = [1, 10];

    private readonly List<Round> _results = [];
    private readonly LiveTable _table = new(
        run.LiveOutput, ("row", -18), ("servers", 7), ("size", 9), ("grid, us", 11), ("valkey, us", 11), ("ratio", 8));

    public IReadOnlyList<Round> Results => _results;

    /// <summary>Starts both products with a number of servers, each of which has all data, and measures all rows.</summary>
    /// <exception cref="CommandException">A call failed, or the products returned different replies.</exception>
    public async Task CompareAsync(string executable, int servers)
    {
        // Affinity would move the primaries at some point of the run.
        PeersSetup setup = PeersSetup.Resp with
        {
            Servers = servers,
            GridExecutable = executable,
            SiloSettings = [("Grid:Replicas", servers - 1), ("Grid:MinInSync", servers - 1), ("Grid:PrimaryAffinity", false)],
        };
        using BenchFolder folder = BenchFolder.CreatePrivate();
        await using CallServers valkey = await CallServers.StartAsync("valkey", setup, folder.FullName, run.Cancellation);
        await using CallServers grid = await CallServers.StartAsync(Peer.Ours, setup, folder.FullName, run.Cancellation);
        for (int pass = 0; pass < WarmUpPasses && warmUp > TimeSpan.Zero; pass++)
        {
            foreach (CallRow row in rows)
            {
                await using CallClient client = new(grid, row, row.Size, run.Cancellation);
                await ExplainFailureAsync(grid, row, client.StartAsync());
                await ExplainFailureAsync(grid, row, client.MeasureAsync(warmUp / WarmUpPasses / rows.Count));
            }
        }

        await Task.WhenAll(grid.MeasureIdleAsync(run.Cancellation), valkey.MeasureIdleAsync(run.Cancellation));
        foreach (CallRow row in rows)
        {
            foreach (int scale in Scales)
                await CompareRowAsync([grid, valkey], row, scale, servers);
        }
    }

    private static async Task<T> ExplainFailureAsync<T>(CallServers product, CallRow row, Task<T> calls)
    {
        try
        {
            return await calls;
        }
        catch (Exception failure) when (failure is IOException or TimeoutException)
        {
            throw new CommandException(ExitCode.Failed, $"the row {row.Name} failed on {product.Name}: {failure.Message}", failure);
        }
    }

    private async Task CompareRowAsync(CallServers[] products, CallRow row, int scale, int servers)
    {
        int size = row.Size * scale;
        await using CallClient grid = new(products[0], row, size, run.Cancellation);
        await using CallClient valkey = new(products[1], row, size, run.Cancellation);
        string[] reply = await ExplainFailureAsync(products[0], row, grid.StartAsync());
        string[] expected = await ExplainFailureAsync(products[1], row, valkey.StartAsync());
        if (!reply.SequenceEqual(expected))
            throw new CommandException(ExitCode.Failed, $"the replies of grid and valkey differ in the row {row.Name} at size {size}.");

        // The first round pays for the garbage and the cache misses of the load, so it doesn't count.
        CallClient[] clients = [grid, valkey];
        double[][] costs = await BenchRounds.InterleaveAsync(
            [0, 1], 1 + rounds, RoundOrder.Fixed, (i, _) => ExplainFailureAsync(products[i], row, clients[i].MeasureAsync(duration)));
        foreach ((CallServers product, double[] own) in products.Zip(costs))
            _results.AddRange(own.Skip(1).Select(cost => new Round(row.Name, row.Label, product.Name, servers, scale, cost)));
        double[] medians = [.. costs.Select(static own => own.Skip(1).Median(static cost => cost))];
        _table.AddRow(row.Name, $"{servers}", $"{size:N0}", $"{medians[0]:N2}", $"{medians[1]:N2}", $"{medians[0] / medians[1]:N2}");
    }

    /// <summary>One product's round in the JSON output. <c>Scale</c> is the multiple of the usual size, which <c>Call</c> states.</summary>
    internal sealed record Round(string Row, string Call, string Server, int Servers, int Scale, double CpuUs);
}
