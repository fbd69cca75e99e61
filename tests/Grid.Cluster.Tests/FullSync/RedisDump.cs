using System.Net;
using System.Text;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Bench.Sync;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.FullSync;

/// <summary>Fills a redis-server, and imports its dump into the default keyspace of a cluster.</summary>
internal static class RedisDump
{
    /// <summary>The key of the hash, whose fields are numbered from 0.</summary>
    public const string HashKey = "large";

    private const string FillHash =
        "for i = 0, ARGV[1] - 1 do redis.call('HSET', KEYS[1], i, string.rep(redis.sha1hex(i), 5)) end return 0";

    /// <param name="cluster">The cluster.</param>
    /// <param name="records">The number of JSON records.</param>
    /// <param name="hashFields">The number of fields of one additional hash, with 200 bytes each.</param>
    public static async Task ImportAsync(SecureCluster cluster, int records, int hashFields = 0)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        using TemporaryDirectory home = new();
        string folder = home.Sub("redis");
        IPEndPoint address = new(IPAddress.Loopback, Ports.Free(1)[0]);
        await using (await Harness.Processes.RedisServer.StartAsync(address, folder, [], TextWriter.Null, [], token))
        {
            using RedisConnection redis = await RedisConnection.OpenAsync(address, token);
            await DataSetLoad.IntoAsync(redis, DataSet.All.Single(static data => data.Name == 'J'), records, token);
            string[] fill = ["EVAL", FillHash, "1", HashKey, $"{hashFields}"];
            await redis.CallAsync([.. fill.Select(static part => Encoding.ASCII.GetBytes(part))]);
            await redis.CallAsync("SAVE");
        }

        (await cluster.RunAsync("import", Directory.GetFiles(folder, "*.rdb").Single())).Expect(ExitCode.Done);
    }
}
