using Grid.Harness.Bench;
using Grid.Harness.Bench.Running;
using Grid.Harness.Bench.Steady;

namespace Grid.Benchmarks.Pages;

/// <summary>Measures the application's first start, its memory, and a rolling restart under load. Each round has new processes.</summary>
internal sealed class DeploymentCost(PageSetup setup, BenchRun run)
{
    public const string CommandName = "deployment";

    private const string Route = "grain";

    /// <summary>The duration of a deployment is unknown, so its load consists of consecutive loads of this length.</summary>
    private static readonly TimeSpan Slice = TimeSpan.FromSeconds(1);

    /// <summary>The load continues for this long, because the last instance is still cold.</summary>
    private static readonly TimeSpan Tail = TimeSpan.FromSeconds(5);

    public async Task<IEnumerable<object>> CompareAsync()
    {
        List<Round> rounds = [];
        foreach (string server in Enumerable.Repeat(PageCluster.Servers, setup.Rounds).SelectMany(static pass => pass))
        {
            rounds.Add(await MeasureAsync(server));
            run.LiveOutput.WriteLine(rounds[^1]);
        }

        return rounds;
    }

    private async Task<Round> MeasureAsync(string server)
    {
        run.Progress($"starting {server}");
        await using PageCluster cluster = new(setup, PageLayout.Default);
        TimeSpan startup = await cluster.StartAsync(server, run.Cancellation);
        await cluster.VisitAllAsync("fill", run.Cancellation);
        await cluster.VisitAllAsync(Route, run.Cancellation);
        await cluster.LoadAsync(Route, setup.Rate, setup.WarmUp, run.Cancellation);
        long residentBytes = cluster.ResidentBytes;

        Task<TimeSpan> deployment = DeployAsync(cluster);
        Task<OpenLoad[]> traffic = LoadUntilAsync(cluster, deployment);
        await Task.WhenAll(deployment, traffic);
        LatencyHistogram latencies = new();
        long failed = 0;
        foreach (OpenLoad load in await traffic)
        {
            latencies.Add(load.Calls.Latencies);
            failed += load.Failed;
            if (load.Error is { } error)
                run.Progress($"a request failed: {error}");
        }

        // A page fails if one of its entries is lost.
        await cluster.VisitAllAsync("page", run.Cancellation);
        return new Round(
            server,
            startup.TotalSeconds,
            residentBytes,
            (await deployment).TotalSeconds,
            latencies.Percentile(50) / 1000,
            latencies.Percentile(99) / 1000,
            latencies.Max / 1000,
            failed);
    }

    private async Task<TimeSpan> DeployAsync(PageCluster cluster)
    {
        TimeSpan duration = TimeSpan.Zero;
        for (int host = 0; host < PageCluster.Instances; host++)
            duration += await cluster.RestartAsync(host, run.Cancellation);
        await Task.Delay(Tail, run.Cancellation);
        return duration;
    }

    /// <summary>Each slice starts on time, even if requests of an earlier one are still in flight.</summary>
    private async Task<OpenLoad[]> LoadUntilAsync(PageCluster cluster, Task end)
    {
        List<Task<OpenLoad>> loads = [];
        using PeriodicTimer timer = new(Slice);
        while (!end.IsCompleted)
        {
            loads.Add(cluster.LoadAsync(Route, setup.Rate, Slice, run.Cancellation));
            await timer.WaitForNextTickAsync(run.Cancellation);
        }

        return await Task.WhenAll(loads);
    }

    /// <summary>One measurement. The latencies and failures are those of the deployment.</summary>
    private sealed record Round(
        string Server, double StartSeconds, long ResidentBytes, double DeploySeconds, long P50Us, long P99Us, long MaxUs, long Failed);
}
