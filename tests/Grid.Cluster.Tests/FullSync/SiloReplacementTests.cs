using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Installation.Rollouts;
using Grid.Testing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>
/// A <c>grid init</c> cluster with an imported Redis dump replaces all its silos, 15 ms apart, while the writes never pause. The
/// silos and the client have default settings.
/// </summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SiloReplacementTests(ITestOutputHelper output)
{
    private const int Records = 20_000;
    private const int HashFields = 80_000;
    private const int Counters = 500;
    private const int BusyKey = -1;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_silo_is_replaced_with_an_empty_one_without_a_failed_call()
    {
        Tool.NeedAll("redis-server", "ip");
        await DistantHosts.RunAsync(async network =>
        {
            await using SecureCluster cluster = await SecureCluster.StartOnAsync(network, []);
            await RedisDump.ImportAsync(cluster, Records, HashFields);
            using IHost application = await ConnectAsync(cluster);
            IGrid grid = application.Services.GetRequiredService<IGrid>();
            try
            {
                await ReplaceAllUnderLoadAsync(cluster, grid);
            }
            finally
            {
                output.WriteLine(cluster.Logs);
            }

            Assert.Equal(Records + 1, (await grid.GetKeyspace("default").GetStatisticsAsync(cancellationToken: Token)).Entries);
            CommandOutcome digest = (await cluster.RunAsync("digest", "--json", "--wait", "60")).Expect(ExitCode.Done);
            Assert.All(
                digest.Json.GetProperty("shards").EnumerateArray(),
                static shard => Assert.Equal(SecureCluster.SiloCount, shard.GetProperty("copies").GetArrayLength()));
            await application.StopAsync(Token);
        });
    }

    private static async Task<IHost> ConnectAsync(SecureCluster cluster)
    {
        await cluster.AddUserAsync("shop", "a long password", "*=data");
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(cluster.ClientSettings("shop", "a long password"));
        builder.AddGridClient();
        IHost application = builder.Build();
        await application.StartAsync(Token);
        return application;
    }

    /// <summary>Scatters the updates over the hash. The factor is a prime, so every field has its turn.</summary>
    private static string FieldOf(int call) => $"{call * 7919L % HashFields}";

    private static string ValueOf(int call) => $"{call}".PadRight(200);

    /// <summary>Waits for a condition of <c>grid cluster</c>.</summary>
    private static Task UntilAsync(SecureCluster cluster, FixedRateLoad[] loads, Func<ClusterStatus, string?> findObstacle)
    {
        string? obstacle = null;
        return Until.AnswersAsync("the rollout can continue", CanContinueAsync, () => obstacle!);

        async Task<bool> CanContinueAsync()
        {
            // The status of all shards is too expensive to poll at the usual rate.
            await Task.Delay(TimeSpan.FromSeconds(1), Token);
            Array.ForEach(loads, static load => load.AssertNoFailure());
            obstacle = findObstacle(await cluster.Admin.Operator.AskStatusAsync(Token));
            return obstacle is null;
        }
    }

    private async Task ReplaceAllUnderLoadAsync(SecureCluster cluster, IGrid grid)
    {
        IKeyspace<int, long> counters = grid.GetKeyspace<int, long>("counters");
        GridHash<string, string> hash = grid.GetKeyspace("default").GetHash<string, string>(RedisDump.HashKey);
        Dictionary<string, string> fields = new(await hash.GetAllAsync(cancellationToken: Token));
        Assert.Equal(HashFields, fields.Count);
        await using FixedRateLoad busy = new(1000, async _ => await counters.IncrementAsync(BusyKey, 1, cancellationToken: Token));
        await using FixedRateLoad spread = new(100, async i => await counters.IncrementAsync(i % Counters, 1, cancellationToken: Token));
        await using FixedRateLoad large = new(400, async i => await hash.SetAsync(FieldOf(i), ValueOf(i), cancellationToken: Token));

        await ReplaceAllAsync(cluster, [busy, spread, large]);

        int busyCalls = await StopAsync("One busy key", busy);
        int spreadCalls = await StopAsync("All shards", spread);
        foreach (int call in Enumerable.Range(0, await StopAsync("The large hash", large)))
            fields[FieldOf(call)] = ValueOf(call);
        Assert.Equal(fields, new Dictionary<string, string>(await hash.GetAllAsync(cancellationToken: Token)));
        Assert.Equal(busyCalls, await ReadAsync(BusyKey));
        Assert.Equal(spreadCalls, (await Task.WhenAll(Enumerable.Range(0, Counters).Select(ReadAsync))).Sum());

        async Task<long> ReadAsync(int key) => (await counters.GetAsync(key, cancellationToken: Token)).Value;
    }

    private async Task ReplaceAllAsync(SecureCluster cluster, FixedRateLoad[] loads)
    {
        foreach ((int silo, string host) in cluster.Hosts.Index())
        {
            string[] others = [.. cluster.Hosts.Except([host])];
            await UntilAsync(cluster, loads, status => RolloutHealth.CheckCanStop(status, host, others, isPermanent: true));
            output.WriteLine($"{DateTime.Now:T} Replacing {host}.");
            cluster.Silo(silo).Terminate();
            Assert.Equal(ExitCode.Done, await cluster.Silo(silo).ExitAsync(Until.Limit));
            output.WriteLine(cluster.Silo(silo).Output + cluster.Silo(silo).Errors);
            Directory.Delete(cluster.DataOf(silo), recursive: true);
            cluster.StartSilo(silo);
        }

        await UntilAsync(cluster, loads, status => RolloutHealth.CheckSettled(status, cluster.Hosts));
    }

    private async Task<int> StopAsync(string name, FixedRateLoad load)
    {
        double[] ms = [.. (await load.StopAsync()).Select(static latency => Math.Round(latency.TotalMilliseconds))];
        output.WriteLine($"{name}: {ms.Length} writes, p50 {ms[ms.Length / 2]} ms, p99 {ms[ms.Length * 99 / 100]} ms, longest {ms[^1]} ms");
        output.WriteLine($"The longest began at {load.LongestBeganAt:HH:mm:ss.fff}.");
        return ms.Length;
    }
}
