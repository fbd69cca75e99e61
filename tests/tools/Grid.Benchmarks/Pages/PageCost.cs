using Grid.Harness.Bench;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;
using Grid.Server;

namespace Grid.Benchmarks.Pages;

/// <summary>Measures the latency and the CPU time of each route of the warm application.</summary>
internal sealed class PageCost(PageSetup setup, TimeSpan duration, BenchRun run)
{
    public const string CommandName = "page";

    private const int WarmUpPasses = 3;

    private static readonly string[] Routes = ["empty", "page", "grain", "placed-grain"];

    private readonly List<Round> _rounds = [];

    public async Task<IEnumerable<object>> CompareAsync()
    {
        foreach (string server in PageCluster.Servers)
        {
            await using PageCluster cluster = new(setup, PageLayout.Default);
            await cluster.StartAsync(server, run.Cancellation);
            await MeasureAsync(server, cluster);
        }

        return _rounds;
    }

    private async Task MeasureAsync(string server, PageCluster cluster)
    {
        run.Progress($"warming up {server}");
        foreach (string route in (string[])["fill", .. Routes])
            await cluster.VisitAllAsync(route, run.Cancellation);
        foreach (string route in Enumerable.Repeat(Routes, WarmUpPasses).SelectMany(static pass => pass))
            await cluster.LoadAsync(route, setup.Rate * 3 / 2, setup.WarmUp / (WarmUpPasses * Routes.Length), run.Cancellation);

        foreach (string route in Enumerable.Repeat(Routes, setup.Rounds).SelectMany(static pass => pass))
        {
            CpuMeter meter = new(() => cluster.CpuTime);
            OpenLoad load = await cluster.LoadAsync(route, setup.Rate, duration, run.Cancellation);
            CpuSample cost = meter.Read();
            if (load.Error is { } error)
                throw new CommandException(ExitCode.Failed, $"{load.Failed} requests for /{route} failed with {server}: {error}");
            LatencyHistogram latencies = load.Calls.Latencies;
            double cores = Math.Round(cost.Servers!.Value / cost.Elapsed, 4);
            _rounds.Add(new Round(server, route, latencies.Percentile(50) / 1000, latencies.Percentile(99) / 1000, cores));
            run.LiveOutput.WriteLine(_rounds[^1]);
        }
    }

    /// <summary>One measurement. Latencies count from the time at which a request was due.</summary>
    private sealed record Round(string Server, string Route, double P50Us, double P99Us, double ServerCores);
}
