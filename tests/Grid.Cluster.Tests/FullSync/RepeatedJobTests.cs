using System.Diagnostics;
using System.Globalization;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>
/// A <c>grid init</c> cluster with 512 MiB for each silo and an imported Redis dump serves a job that starts, overwrites the same keys
/// and stops. <c>GRID_JOB_RUNS</c> sets the number of runs.
/// </summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class RepeatedJobTests(ITestOutputHelper output)
{
    private const int Records = 20_000;
    private const int Keys = 60_000;
    private const int RunsPerReport = 25;
    private const long ContainerBytes = 512 << 20;
    private const string User = "job";
    private const string Password = "a long password";

    private static readonly int Runs =
        int.Parse(Environment.GetEnvironmentVariable("GRID_JOB_RUNS") ?? "1000", CultureInfo.InvariantCulture);
    private static readonly string[] Names = [.. Enumerable.Range(0, Keys).Select(static key => $"p{key}")];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_silos_survive_all_runs_and_one_is_then_replaced_by_a_full_sync()
    {
        Tool.NeedAll("redis-server");
        await using SecureCluster cluster = await SecureCluster.CreateAsync(GridProcesses.NoFreezes);

        // In a container, .NET limits its heap to three quarters of the memory.
        cluster.SiloEnvironment["DOTNET_GCHeapHardLimit"] = $"{ContainerBytes * 3 / 4:x}";
        for (int silo = 0; silo < SecureCluster.SiloCount; silo++)
            cluster.StartSilo(silo);
        await cluster.WaitUntilReadyAsync();
        await RedisDump.ImportAsync(cluster, Records);
        await cluster.AddUserAsync(User, Password, "prices=data");
        for (int run = 1; run <= Runs; run++)
        {
            await RunJobAsync(cluster, run);
            if (run % RunsPerReport == 0 || run == Runs)
                CheckSilos(cluster, $"{run} runs");
        }

        await ReplaceAsync(cluster, silo: 2);

        CommandOutcome digest = (await cluster.RunAsync("digest", "--json", "--wait", "60")).Expect(ExitCode.Done);
        Assert.True(digest.Json.GetProperty("equal").GetBoolean());
        Assert.All(
            digest.Json.GetProperty("shards").EnumerateArray(),
            static shard => Assert.Equal(SecureCluster.SiloCount, shard.GetProperty("copies").GetArrayLength()));
        IGrid grid = cluster.Admin.Grid;
        Assert.Equal(Records, (await grid.GetKeyspace("default").GetStatisticsAsync(cancellationToken: Token)).Entries);
        foreach (string[] names in Names.Chunk(1000))
        {
            IEnumerable<GridValue<int>> prices =
                await grid.GetKeyspace<string, int>("prices").GetManyAsync(names, cancellationToken: Token);
            Assert.All(prices, static price => Assert.Equal(Runs, price.Value));
        }

        CheckSilos(cluster, "the replacement");
    }

    private static async Task RunJobAsync(SecureCluster cluster, int run)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(cluster.ClientSettings(User, Password));
        builder.AddGridClient(static options => options.Timeout = Until.Limit);
        using IHost job = builder.Build();
        await job.StartAsync(Token);
        KeyValuePair<string, int>[] prices = Array.ConvertAll(Names, name => KeyValuePair.Create(name, run));
        await job.Services.GetRequiredService<IGrid>().GetKeyspace<string, int>("prices").SetManyAsync(prices, cancellationToken: Token);
        await job.StopAsync(Token);
    }

    private static async Task ReplaceAsync(SecureCluster cluster, int silo)
    {
        cluster.Silo(silo).Terminate();
        Assert.Equal(ExitCode.Done, await cluster.Silo(silo).ExitAsync(Until.Limit));
        Directory.Delete(cluster.DataOf(silo), recursive: true);
        EventQuery syncs = new() { After = DateTimeOffset.UtcNow, Kinds = [EventKind.SyncEnded], Most = 4096 };
        cluster.StartSilo(silo);
        await cluster.WaitUntilReadyAsync();

        int shards = (await cluster.Admin.Operator.GetStatusAsync()).Shards.Count;
        await Until.AnswersAsync("every shard has had a full sync", async () => (await cluster.Admin.Operator.GetEventsAsync(syncs)).Events
            .Where(static sync => sync.Text.StartsWith("full sync done", StringComparison.Ordinal))
            .DistinctBy(static sync => sync.Shard)
            .Count() == shards);
    }

    private void CheckSilos(SecureCluster cluster, string stage)
    {
        Assert.DoesNotContain(nameof(OutOfMemoryException), cluster.Logs, StringComparison.Ordinal);
        for (int silo = 0; silo < SecureCluster.SiloCount; silo++)
        {
            Assert.False(cluster.Silo(silo).HasExited, cluster.Logs);
            using Process process = Process.GetProcessById(cluster.Silo(silo).Id);
            output.WriteLine(
                $"After {stage}, silo {silo} has {process.WorkingSet64 >> 20} MiB, at most {process.PeakWorkingSet64 >> 20} MiB, " +
                $"and has used {process.TotalProcessorTime.TotalSeconds:0} s of CPU time.");
            Assert.InRange(process.PeakWorkingSet64, 0, ContainerBytes);
        }
    }
}
