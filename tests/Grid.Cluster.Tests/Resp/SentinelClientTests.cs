using System.Reflection;
using System.Runtime.Loader;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Silo;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>Tests Sentinel clients with the versions of StackExchange.Redis that applications get through other packages.</summary>
public sealed class SentinelClientTests
{
    private static readonly string Packages = typeof(SentinelClientTests).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(static metadata => metadata.Key == "NuGetPackageRoot").Value!;

    [Fact]
    public async Task A_client_leaves_a_silo_that_was_killed_while_it_was_selecting_its_primary()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            GridCluster.Small(2)(options);
            int[] ports = Ports.Free(2);
            options.RespPort = ports[0];
            options.RespSentinelPort = ports[1];
        });
        await cluster.UntilHealthyAsync(copies: 2);
        GridOptions[] silos = [.. cluster.Silos.Select(silo => cluster.SettingsOf(silo).Current)];
        using RespClient sentinel = await RespClient.ConnectAsync(silos[1].RespSentinelPort);
        await Until.AnswersAsync(
            "the Sentinel knows all silos", async () => (await sentinel.CallAsync("INFO")).Contains("slaves=2", StringComparison.Ordinal));
        string target = $"127.0.0.1:{silos[1].RespSentinelPort},serviceName=mymaster,connectTimeout=20000,syncTimeout=20000";
        Assembly oldest = Load("2.7.27");
        using RedisClient plain = await RedisClient.ConnectAsync(oldest, target);
        using RedisClient prefixed = await RedisClient.ConnectAsync(oldest, $"{target},channelPrefix=shop");
        using RedisClient resp3 = await RedisClient.ConnectAsync(oldest, $"{target},protocol=resp3");
        using RedisClient later = await RedisClient.ConnectAsync(Load("2.12.14"), target);
        using RedisClient newest = await RedisClient.ConnectAsync(typeof(ConnectionMultiplexer).Assembly, target);
        RedisClient[] clients = [plain, prefixed, resp3, later, newest];
        string address = await sentinel.CallAsync("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster");
        int primary = Array.FindIndex(silos, silo => address.Contains($"{silo.RespPort}", StringComparison.Ordinal));

        foreach (RedisClient client in clients)
        {
            await Until.TrueAsync("the client has selected its primary", () => !client.IsSelecting);
            client.IsSelecting = true;
        }

        await cluster.KillAsync(cluster.Silos[primary]);
        await cluster.UntilHealthyAsync(copies: 2);
        foreach (RedisClient client in clients)
            client.IsSelecting = false;

        foreach ((int index, RedisClient client) in clients.Index())
            await Until.AnswersAsync($"client {index} writes again", client.TryWriteAsync);
    }

    private static Assembly Load(string version)
    {
        AssemblyLoadContext context = new($"StackExchange.Redis {version}");
        context.LoadFromAssemblyPath(
            Path.Combine(Packages, "pipelines.sockets.unofficial/2.2.8/lib/net5.0/Pipelines.Sockets.Unofficial.dll"));
        return context.LoadFromAssemblyPath(Path.Combine(Packages, $"stackexchange.redis/{version}/lib/net6.0/StackExchange.Redis.dll"));
    }

    /// <summary>A <see cref="ConnectionMultiplexer"/> of any version.</summary>
    private sealed class RedisClient(IDisposable multiplexer) : IDisposable
    {
        private readonly FieldInfo _selection =
            multiplexer.GetType().GetField("activeConfigCause", BindingFlags.Instance | BindingFlags.NonPublic)!;

        /// <summary>Whether a selection is in progress. Setting it makes the race deterministic.</summary>
        public bool IsSelecting
        {
            get => _selection.GetValue(multiplexer) is not null;
            set => _selection.SetValue(multiplexer, value ? "test" : null);
        }

        /// <summary>The library blocks its thread while it connects to Sentinels.</summary>
        public static Task<RedisClient> ConnectAsync(Assembly library, string target) => Task.Factory.StartNew(
            () => new RedisClient((IDisposable)library.GetType(typeof(ConnectionMultiplexer).FullName!)!
                .GetMethod(nameof(ConnectionMultiplexer.Connect), [typeof(string), typeof(TextWriter)])!
                .Invoke(null, [$"{target},asyncTimeout=1000", null])!),
            TestContext.Current.CancellationToken,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);

        public async Task<bool> TryWriteAsync()
        {
            object database = multiplexer.GetType().GetMethod(nameof(ConnectionMultiplexer.GetDatabase))!.Invoke(multiplexer, [0, null])!;
            MethodInfo execute = database.GetType().GetMethod(nameof(IDatabase.ExecuteAsync), [typeof(string), typeof(object[])])!;
            object[] arguments = ["key", "value"];
            return await Record.ExceptionAsync(() => (Task)execute.Invoke(database, ["SET", arguments])!) is null;
        }

        public void Dispose() => multiplexer.Dispose();
    }
}
