using Grid.Harness.Bench;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;
using Grid.Server;

namespace Grid.Benchmarks.Pages;

/// <summary>Measures the page where an instance does not hold all the data, with and without the leased cache.</summary>
internal sealed class InstancesCost(PageSetup setup, TimeSpan duration, BenchRun run)
{
    public const string CommandName = "instances";

    /// <summary>Writes alone would soon leave no holder, so their rate is that of the page.</summary>
    private const int PagesPerWrite = 5;

    private static readonly TimeSpan AfterKill = TimeSpan.FromSeconds(3);

    private static readonly (string Name, string Server, PageLayout Layout)[] Cases =
    [
        ("six", "grid", new(Silos: 6, Hosts: 6)),
        ("six-leased", "grid", new(Silos: 6, Hosts: 6, HasLeasedCache: true)),
        ("clients", "grid", new(Silos: 3, Hosts: 6, FirstServing: 3)),
        ("clients-leased", "grid", new(Silos: 3, Hosts: 6, FirstServing: 3, HasLeasedCache: true)),
        ("valkey", "valkey", new(Silos: 0, Hosts: 6, FirstServing: 3)),
    ];

    private readonly List<Round> _rounds = [];

    public async Task<IEnumerable<object>> CompareAsync()
    {
        foreach ((string name, string server, PageLayout layout) in Cases)
        {
            run.Progress($"warming up {name}");
            await using PageCluster cluster = new(setup, layout);
            await cluster.StartAsync(server, run.Cancellation);
            await cluster.VisitAllAsync("fill", run.Cancellation);
            await cluster.LoadAsync("write", setup.Rate, setup.WarmUp / 50, run.Cancellation);
            await cluster.LoadAsync("page", setup.Rate * 3 / 2, setup.WarmUp, run.Cancellation);
            for (int round = 0; round < setup.Rounds; round++)
            {
                await MeasureAsync(name, cluster, "page", setup.Rate, duration);
                await MeasureAsync(name, cluster, "write", setup.Rate / PagesPerWrite, duration);
            }

            // Killing an embedded instance would measure a failover.
            if (layout.FirstServing == 0)
                continue;
            cluster.KillLastInstance();
            await MeasureAsync(name, cluster, "write", setup.Rate, AfterKill, label: "write-after-kill");
        }

        return _rounds;
    }

    private async Task MeasureAsync(string name, PageCluster cluster, string route, int rate, TimeSpan time, string? label = null)
    {
        CpuMeter meter = new(() => cluster.CpuTime);
        OpenLoad load = await cluster.LoadAsync(route, Math.Max(rate, 1), time, run.Cancellation);
        CpuSample cost = meter.Read();
        if (load.Error is { } error)
            throw new CommandException(ExitCode.Failed, $"{load.Failed} requests for /{route} failed with {name}: {error}");
        LatencyHistogram latencies = load.Calls.Latencies;
        double cores = Math.Round(cost.Servers!.Value / cost.Elapsed, 4);
        _rounds.Add(new Round(
            name, label ?? route, latencies.Percentile(50) / 1000, latencies.Percentile(99) / 1000, latencies.Max / 1000, cores));
        run.LiveOutput.WriteLine(_rounds[^1]);
    }

    /// <summary>One measurement. Latencies count from the time at which a request was due.</summary>
    private sealed record Round(string Server, string Route, double P50Us, double P99Us, double MaxUs, double ServerCores);
}
