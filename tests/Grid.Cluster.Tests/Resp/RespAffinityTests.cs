using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>The primaries move to the silo with the Redis clients, which notice nothing.</summary>
public sealed class RespAffinityTests
{
    private const int Shards = 6;
    private const int Keys = 300;

    [Fact]
    public async Task The_primaries_move_to_the_busy_port_unnoticed_and_all_survive_a_kill_of_its_silo()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(
            3,
            static options =>
            {
                GridCluster.Small(Shards, replicas: 2)(options);
                options.RespPort = Ports.Free(1)[0];
                options.Rebalance = true;
                options.RebalanceDelayMs = 200;

                // On a starved machine, the busy silo responds latest, and a demotion would take its primaries away.
                options.DemoteSlowSilos = false;
            },
            services: static services => services.AddSingleton<ITrafficMeter>(static silo => new TimelessMeter(silo)));
        await cluster.UntilHealthyAsync(copies: 3);
        InProcessSiloHandle busy = cluster.Silos.MaxBy(static silo => silo.SiloAddress.ToParsableString(), StringComparer.Ordinal)!;
        int port = cluster.SettingsOf(busy).Current.RespPort;
        int timeout = (int)Until.Limit.TotalMilliseconds;
        await using ConnectionMultiplexer client =
            await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{port},connectTimeout={timeout},asyncTimeout={timeout}");
        IDatabase database = client.GetDatabase();
        using RespClient waiting = await RespClient.ConnectAsync(port);
        await waiting.SendAsync("BLPOP a b c d 0");

        long rounds = 0;
        await Until.AnswersAsync("the busy silo attracts and has all primaries", async () =>
        {
            rounds++;
            await Task.WhenAll(Enumerable.Range(0, Keys).Select(async key =>
            {
                Task<long> incremented = database.StringIncrementAsync($"counter{key}");
                Assert.Equal(rounds, (long)await database.StringGetAsync($"counter{key}"));
                Assert.Equal(rounds, await incremented);
            }));
            ClusterStatus status = await cluster.StatusAsync();
            string name = busy.SiloAddress.ToParsableString();
            return status.Rebalance?.Affinity == name && status.Shards.All(shard => shard.Primary == name);
        });

        await database.ListLeftPushAsync("c", "element");
        Assert.Contains("element", await waiting.ReadAsync(), StringComparison.Ordinal);
        await cluster.UntilDigestsAreEqualAsync(copies: 3);

        int otherPort = cluster.SettingsOf(cluster.Silos.First(silo => silo != busy)).Current.RespPort;
        await cluster.KillAsync(busy);
        await cluster.UntilHealthyAsync(copies: 2);
        using RespClient survivor = await RespClient.ConnectAsync(otherPort);
        for (int key = 0; key < Keys; key++)
        {
            await survivor.SendAsync($"INCR counter{key}");
            Assert.Equal($"{rounds + 1}", await survivor.ReadAsync());
        }
    }

    /// <summary>Reports the real counts without the times, which depend on the tests that share this process.</summary>
    private sealed class TimelessMeter(IServiceProvider silo) : ITrafficMeter
    {
        private readonly TrafficMeter _real = ActivatorUtilities.CreateInstance<TrafficMeter>(silo);
        private long _reads;

        public SiloTraffic Read() => _real.Read() with { AtMs = Interlocked.Increment(ref _reads), CpuMs = 0 };
    }
}
