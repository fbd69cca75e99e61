using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Libraries;

/// <summary>
/// Three silos on which all scenarios run concurrently, connected to the Redis port of one. When each has reached
/// <see cref="LibraryRun.KillSiloAsync"/>, another silo is killed.
/// </summary>
public sealed class LibraryCluster : IAsyncLifetime
{
    private const int Shards = 4;

    private readonly Dictionary<string, Task> _results = [];
    private GridCluster? _cluster;

    internal static Dictionary<string, Func<LibraryRun, Task>> Scenarios { get; } = new()
    {
        ["StackExchange.Redis"] = ClientScenarios.StackExchangeAsync,
        ["RedLock.net"] = ClientScenarios.RedLockAsync,
        ["DistributedLock.Redis"] = ClientScenarios.DistributedLockAsync,
        ["RedisRateLimiting"] = ClientScenarios.RateLimitingAsync,
        ["Hangfire"] = FrameworkScenarios.HangfireAsync,
        ["Distributed cache"] = FrameworkScenarios.DistributedCacheAsync,
        ["Output cache"] = FrameworkScenarios.OutputCacheAsync,
        ["Data Protection"] = FrameworkScenarios.DataProtectionAsync,
        ["Orleans"] = FrameworkScenarios.OrleansAsync,
        ["SignalR on the Redis backplane"] = SignalRScenarios.RedisAsync,
        ["SignalR on Grid's backplane"] = SignalRScenarios.GridAsync,
    };

    internal Task ResultOf(string scenario) => _results[scenario];

    public async ValueTask InitializeAsync()
    {
        GridCluster cluster = _cluster = await GridCluster.StartAsync(3, options =>
        {
            GridCluster.Small(Shards)(options);
            options.RespPort = Ports.Free(1)[0];
        });
        await cluster.UntilHealthyAsync(copies: 2);
        InProcessSiloHandle victim = cluster.PrimaryOf(0);
        InProcessSiloHandle[] survivors = [.. cluster.Silos.Where(silo => silo != victim)];
        string tag = Enumerable.Range(0, 1000).Select(n => $"{{{n}}}").First(tag => ShardHash.Shard(Encoding.UTF8.GetBytes(tag), Shards) == 0);
        IGrid[] grids = [.. survivors.Select(silo => cluster.ServicesOf(silo).GetRequiredService<IGrid>())];
        TaskCompletionSource killed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        List<Task> ready = [];
        foreach ((string name, Func<LibraryRun, Task> scenario) in Scenarios)
        {
            LibraryRun run = new(cluster.SettingsOf(survivors[0]).Current.RespPort, tag, grids, killed.Task);
            _results[name] = run.StartAsync(scenario);
            ready.Add(Task.WhenAny(run.IsReady, _results[name]));
        }

        await Until.OverAsync("the scenarios are ready for the kill", Task.WhenAll(ready));

        // Killing the primary of a replica that is out of sync would lose the shard.
        await cluster.UntilHealthyAsync(copies: 2);
        await cluster.KillAsync(victim);
        killed.SetResult();
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_results.Values).WaitAsync(Until.Limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_cluster is not null)
            await _cluster.DisposeAsync();
    }
}

/// <summary>One scenario's view of the <see cref="LibraryCluster"/>.</summary>
internal sealed class LibraryRun(int port, string tag, IGrid[] grids, Task killed)
{
    /// <summary>A lifetime that no test outlasts.</summary>
    public static readonly TimeSpan Long = TimeSpan.FromHours(1);

    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The hash tag of a shard whose primary is killed.</summary>
    public string Tag => tag;

    /// <summary>The grids of the two silos that survive.</summary>
    public IGrid[] Grids => grids;

    public Task IsReady => _ready.Task;

    /// <summary>Returns new connection options. Only the timeouts differ from the defaults.</summary>
    public ConfigurationOptions Options()
    {
        int timeout = (int)Until.Limit.TotalMilliseconds;
        return ConfigurationOptions.Parse($"127.0.0.1:{port},connectTimeout={timeout},syncTimeout={timeout},asyncTimeout={timeout}");
    }

    public Task<ConnectionMultiplexer> ConnectAsync() => ConnectionMultiplexer.ConnectAsync(Options());

    /// <summary>Completes when the silo is dead, without waiting for the failover.</summary>
    public Task KillSiloAsync()
    {
        _ready.TrySetResult();
        return killed;
    }

    public Task StartAsync(Func<LibraryRun, Task> scenario) => Task.Run(() => scenario(this));

    /// <summary>Runs blocking calls on their own thread, because the silos need the thread pool to answer them.</summary>
    public static Task<T> BlockAsync<T>(Func<T> calls) =>
        Task.Factory.StartNew(calls, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
