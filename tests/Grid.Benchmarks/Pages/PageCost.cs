using System.CommandLine;
using Grid.Harness;
using Grid.Harness.Bench;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Benchmarks.Pages;

/// <summary>Measures a web application on embedded Grid and on Valkey, with a delay between its hosts. It needs Linux and root.</summary>
/// <remarks>A running process cannot change its network namespace, so the benchmark starts itself again in that of the load.</remarks>
internal sealed class PageCost(int rate, TimeSpan duration, int rounds, int pages, BenchRun run)
{
    public const string CommandName = "page";

    private const int RoundTripMs = 2;
    private const int WarmUpPasses = 3;

    /// <summary>The threads of the load must not spin on the application's cores. The instances keep the default.</summary>
    private const string SpinVariable = "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit";

    private static readonly string[] Routes = ["empty", "page", "grain", "placed-grain"];

    private readonly List<Round> _rounds = [];
    private int _seed;

    public static Task<int> RunAsync(string[] args)
    {
        RootCommand command = new("Measure a web application on embedded Grid and on Valkey.");
        Option<int> rate = command.AddOption("--rate", 200, "The requests per second.");
        Option<double> seconds = command.AddOption("--seconds", 3.0, "The duration of each measurement, in seconds.");
        Option<double> warmUp = command.AddOption("--warm-up", 55.0, "The warm-up with each product, in seconds.");
        Option<int> rounds = command.AddOption("--rounds", 3, "The number of rounds.");
        Option<int> pages = command.AddOption("--pages", 1000, "The number of pages, and of grains of each type.");
        rate.Limit(1, 100_000);
        seconds.Limit(0.1, 3600);
        warmUp.Limit(0, 3600);
        rounds.Limit(1, 100);
        pages.Limit(1, 1_000_000);
        Option<string?> within = new("--within") { Hidden = true };
        command.Add(within);
        command.Runs(run =>
        {
            string valkey = InstalledProgram.Find("valkey-server")
                ?? throw new CommandException(ExitCode.Failed, "valkey-server was not found. Add it to the PATH.");
            if (run.Get(within) is not { } network)
                return RunInNewNetworkAsync(run.Cancellation);
            return OwnProgram.RunInnerAsync(CompareAsync, run.Cancellation);

            Task<BenchReport> CompareAsync(CancellationToken cancellation)
            {
                BenchRun inner = run with { Cancellation = cancellation };
                PageCost benchmark = new(run.Get(rate), run.GetSeconds(seconds), run.Get(rounds), run.Get(pages), inner);
                return benchmark.CompareAsync(HostsOf(network), valkey, run.GetSeconds(warmUp));
            }
        });
        return command.Parse(args).InvokeAsync(new() { ProcessTerminationTimeout = TimeSpan.FromMinutes(1) });
    }

    /// <summary>Returns the namespace of each instance, followed by that of the load.</summary>
    private static NetworkNamespace[] HostsOf(string network) =>
        [.. Enumerable.Range(0, PageCluster.Instances + 1).Select(host => new NetworkNamespace(network, $"page{host}"))];

    private static async Task<BenchReport> RunInNewNetworkAsync(CancellationToken cancellation)
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            throw new CommandException(ExitCode.Usage, $"{problem}.");
        await NetworkNamespace.RemoveLeftoversAsync();
        NetworkNamespace[] hosts = HostsOf(NetworkNamespace.OwnRun);
        try
        {
            foreach (NetworkNamespace host in hosts)
                await host.MakeAsync();
            string[] prefix = [.. hosts[^1].Within, "env", $"{SpinVariable}=0"];
            return new BenchReport(null) { Outcome = await OwnProgram.RunAgainAsync(prefix, ["--within", hosts[0].Run], cancellation) };
        }
        finally
        {
            foreach (NetworkNamespace host in hosts)
                await host.RemoveAsync();
        }
    }

    private async Task<BenchReport> CompareAsync(NetworkNamespace[] hosts, string valkey, TimeSpan warmUp)
    {
        Environment.SetEnvironmentVariable(SpinVariable, null);
        using DelaySwitch network = new();
        await network.StartAsync(hosts, hosts[^1], TimeSpan.FromMilliseconds(RoundTripMs));
        await using (PageCluster cluster = new(hosts))
        {
            await cluster.StartOnGridAsync(run.Cancellation);
            await MeasureAsync("grid", cluster, warmUp);
        }

        await using (PageCluster cluster = new(hosts))
        {
            await cluster.StartOnValkeyAsync(valkey, run.Cancellation);
            await MeasureAsync("valkey", cluster, warmUp);
        }

        return new BenchReport(new { RequestsPerSecond = rate, RoundTripMs, Rounds = _rounds });
    }

    private async Task MeasureAsync(string server, PageCluster cluster, TimeSpan warmUp)
    {
        run.Progress($"warming up {server}");
        foreach (string route in (string[])["fill", .. Routes])
            await cluster.VisitAllAsync(route, pages, run.Cancellation);
        foreach (string route in Enumerable.Repeat(Routes, WarmUpPasses).SelectMany(static pass => pass))
            await LoadAsync(cluster, route, rate * 3 / 2, warmUp / (WarmUpPasses * Routes.Length));

        foreach (string route in Enumerable.Repeat(Routes, rounds).SelectMany(static pass => pass))
        {
            CpuMeter meter = new(() => cluster.CpuTime);
            OpenLoad load = await LoadAsync(cluster, route, rate, duration);
            CpuSample cost = meter.Read();
            if (load.Error is { } error)
                throw new CommandException(ExitCode.Failed, $"{load.Failed} requests for /{route} failed with {server}: {error}");
            LatencyHistogram latencies = load.Calls.Latencies;
            double cores = Math.Round(cost.Servers!.Value / cost.Elapsed, 4);
            _rounds.Add(new Round(server, route, latencies.Percentile(50) / 1000, latencies.Percentile(99) / 1000, cores));
            run.LiveOutput.WriteLine(_rounds[^1]);
        }
    }

    private async Task<OpenLoad> LoadAsync(PageCluster cluster, string route, int requestsPerSecond, TimeSpan time)
    {
        LoadBenchOptions workload = new() { Duration = time, Seed = ++_seed };
        OpenLoad load = new(cluster.StoreOf(route, pages), workload, values: []) { MaxInFlight = 1000 };
        await load.RunAsync(requestsPerSecond, run.Cancellation);
        return load;
    }

    /// <summary>One measurement. Latencies count from the time at which a request was due.</summary>
    private sealed record Round(string Server, string Route, double P50Us, double P99Us, double ServerCores);
}
