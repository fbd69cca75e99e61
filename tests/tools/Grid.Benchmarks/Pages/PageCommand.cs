using System.CommandLine;
using Grid.Harness;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Benchmarks.Pages;

/// <summary>Measures a web application on embedded Grid and on Valkey, with a delay between its hosts. It needs Linux and root.</summary>
/// <remarks>A running process cannot change its network namespace, so the benchmark starts itself again in that of the load.</remarks>
internal static class PageCommand
{
    private const int RoundTripMs = 2;

    /// <summary>The threads of the load must not spin on the application's cores. The instances keep the default.</summary>
    private const string SpinVariable = "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit";

    /// <summary>Runs <see cref="PageCost"/>, <see cref="InstancesCost"/> or <see cref="DeploymentCost"/>, depending on the name.</summary>
    public static Task<int> RunAsync(string name, string[] args)
    {
        RootCommand command = new("Measure a web application on embedded Grid and on Valkey.");
        Option<int> rate = command.AddOption("--rate", 200, "The requests per second.");
        Option<double> seconds = command.AddOption("--seconds", 3.0, "The duration of each measurement of a page, in seconds.");
        Option<double> warmUp = command.AddOption("--warm-up", 55.0, "The warm-up of each cluster, in seconds.");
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
            if (run.Get(within) is not { } networkName)
                return RunInNewNetworkAsync(run.Cancellation);
            return OwnProgram.RunInnerAsync(CompareAsync, run.Cancellation);

            async Task<BenchReport> CompareAsync(CancellationToken cancellation)
            {
                Environment.SetEnvironmentVariable(SpinVariable, null);
                PageSetup setup = new(HostsOf(networkName), valkey, run.Get(rate), run.Get(pages), run.Get(rounds), run.GetSeconds(warmUp));
                using DelaySwitch network = new();
                await network.StartAsync(setup.Hosts, setup.Hosts[^1], TimeSpan.FromMilliseconds(RoundTripMs));
                BenchRun inner = run with { Cancellation = cancellation };
                IEnumerable<object> results = await (name switch
                {
                    PageCost.CommandName => new PageCost(setup, run.GetSeconds(seconds), inner).CompareAsync(),
                    InstancesCost.CommandName => new InstancesCost(setup, run.GetSeconds(seconds), inner).CompareAsync(),
                    _ => new DeploymentCost(setup, inner).CompareAsync(),
                });
                return new BenchReport(new { RequestsPerSecond = setup.Rate, RoundTripMs, Rounds = results });
            }
        });
        return command.Parse(args).InvokeAsync(new() { ProcessTerminationTimeout = TimeSpan.FromMinutes(1) });
    }

    private static NetworkNamespace[] HostsOf(string network) =>
        [.. Enumerable.Range(0, PageLayout.MaxHosts + 1).Select(host => new NetworkNamespace(network, $"page{host}"))];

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
}
