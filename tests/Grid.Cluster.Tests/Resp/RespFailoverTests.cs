using System.Text;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Formats.Commands;
using Grid.Silo;
using Orleans.TestingHost;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>The Redis ports of three silos act as one server, and clients that know only one silo survive its loss.</summary>
public sealed class RespFailoverTests
{
    [Fact]
    public async Task Sentinel_and_cluster_clients_discover_the_silos_and_fail_over()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            GridCluster.Small(4)(options);
            int[] ports = Ports.Free(3);
            (options.RespPort, options.RespClusterPort, options.RespSentinelPort) = (ports[0], ports[1], ports[2]);
        });
        await cluster.UntilHealthyAsync(copies: 2);
        GridOptions[] silos = [.. cluster.Silos.Select(silo => cluster.SettingsOf(silo).Current)];
        foreach (GridOptions silo in silos)
        {
            using RespClient node = await RespClient.ConnectAsync(silo.RespClusterPort);
            await Until.AnswersAsync(
                "the silo knows the others", async () => (await node.CallAsync("CLUSTER INFO")).Contains("cluster_size:3", StringComparison.Ordinal));
        }

        int timeout = (int)Until.Limit.TotalMilliseconds;
        string timeouts = $"connectTimeout={timeout},syncTimeout={timeout},asyncTimeout=5000";
        await using ConnectionMultiplexer bySentinel = await Task.Factory.StartNew(
            () => ConnectionMultiplexer.Connect($"{string.Join(',', silos.Select(static silo => $"127.0.0.1:{silo.RespSentinelPort}"))},serviceName=mymaster,{timeouts}"),
            TestContext.Current.CancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
        using RespClient sentinel = await RespClient.ConnectAsync(silos[0].RespSentinelPort);
        string address = await sentinel.CallAsync("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster");
        int primary = Array.FindIndex(silos, silo => address.Contains($"{silo.RespPort}", StringComparison.Ordinal));
        await using ConnectionMultiplexer bySlots = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{silos[primary].RespClusterPort},{timeouts}");
        Assert.Equal(3, bySlots.GetServers().Count(static server => server.ServerType == ServerType.Cluster));
        string[] keys = [.. Enumerable.Range(0, 20).Select(static key => $"key{key}")];
        await Task.WhenAll(keys.Select(key => bySlots.GetDatabase().StringSetAsync(key, key)));

        await AssertOneEventForEachKeyAsync(silos, keys);

        // A client that knows only the address of a listed replica, as behind a load balancer, can still write.
        string replica = $"127.0.0.1:{silos[(primary + 1) % 3].RespPort},{timeouts}";
        await using (ConnectionMultiplexer direct = await ConnectionMultiplexer.ConnectAsync(replica))
            Assert.True(await direct.GetDatabase().StringSetAsync("key0", "key0"));

        using RespClient other = await RespClient.ConnectAsync(silos[(primary + 1) % 3].RespPort);
        using RespClient named = await RespClient.ConnectAsync(silos[primary].RespPort);
        Assert.StartsWith("slave", await other.CallAsync("ROLE"), StringComparison.Ordinal);
        Assert.Equal("OK;OK", await named.CallAsync("CLIENT SETNAME worker", "CONFIG SET slowlog-max-len 7"));
        Assert.Contains("name=worker", await other.CallAsync("CLIENT LIST"), StringComparison.Ordinal);
        Assert.Contains("7", await other.CallAsync("CONFIG GET slowlog-max-len"), StringComparison.Ordinal);

        Assert.Equal("OK;key0", await named.CallAsync($"CLIENT TRACKING ON REDIRECT {await other.CallAsync("CLIENT ID")}", "GET key0"));
        await other.CallAsync("SUBSCRIBE __redis__:invalidate");
        await bySentinel.GetDatabase().StringSetAsync("key0", "key0");
        Assert.Contains("key0", await other.ReadAsync(), StringComparison.Ordinal);
        await other.CallAsync("RESET");

        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle victim = cluster.Silos[primary];
        await cluster.KillAsync(victim);
        foreach (ConnectionMultiplexer client in new[] { bySentinel, bySlots })
            await Until.AnswersAsync("the client reads every key again", () => ReadsAllAsync(client.GetDatabase(), keys));
        await Until.AnswersAsync("the killed silo's clients are gone", async () =>
            await other.CallAsync("CLIENT LIST") is var list && list.Contains("id=", StringComparison.Ordinal) && !list.Contains("name=worker", StringComparison.Ordinal));
    }

    /// <summary>Subscribes on every node, as a cluster client does. Each must report exactly the keys of its own slots.</summary>
    private static async Task AssertOneEventForEachKeyAsync(GridOptions[] silos, string[] keys)
    {
        List<string> reported = [];
        foreach (GridOptions silo in silos)
        {
            using RespClient node = await RespClient.ConnectAsync(silo.RespClusterPort);
            using RespClient writer = await RespClient.ConnectAsync(silo.RespPort);
            string nodes = await node.CallAsync("CLUSTER NODES");
            int[] slots = [.. nodes.Split('\n').Single(static line => line.Contains("myself", StringComparison.Ordinal))
                .Split(' ')[^1].Split('-').Select(int.Parse)];
            int owned = keys.Select(static key => ClusterSlots.Of(Encoding.ASCII.GetBytes(key)))
                .Count(slot => slot >= slots[0] && slot <= slots[1]);
            await node.CallAsync("CONFIG SET notify-keyspace-events E$", "SUBSCRIBE __keyevent@0__:set");
            await writer.CallAsync([.. keys.Select(static key => $"SET {key} {key}")]);
            for (; owned > 0; owned--)
                reported.Add((await node.ReadAsync())!.Split(' ')[^1]);
        }

        Assert.Equal(keys.Order(), reported.Order());
    }

    private static async Task<bool> ReadsAllAsync(IDatabase database, string[] keys)
    {
        try
        {
            return (await Task.WhenAll(keys.Select(key => database.StringGetAsync(key)))).Select(static value => $"{value}").SequenceEqual(keys);
        }
        catch (Exception failure) when (failure is RedisException or RedisTimeoutException)
        {
            return false;
        }
    }
}
