using Grid.Client;
using Grid.Client.Routing;
using Grid.Client.Serialization;
using Grid.Replication.Copies;
using Grid.Silo.Commands;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Tests what a cluster does while procedures block on an event.</summary>
public sealed class BlockedProcedureTests
{
    private const int Shards = 8;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Blocked_procedures_delay_neither_other_shards_nor_status_nor_their_own_leases()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(2, static options =>
        {
            GridCluster.Small(Shards)(options);
            options.ReplicaTimeoutMs = 20_000;
        });
        await cluster.UntilHealthyAsync(copies: 2);
        using Blocker blocker = new();
        foreach (IServiceProvider silo in cluster.Silos.Select(cluster.ServicesOf))
            silo.GetRequiredService<ProcedureCommands>().Add(new InstalledProcedure(blocker, new OrleansGridSerializer(static () => throw new NotSupportedException())));
        IKeyspace<string, string> keys = GridOf(0).GetKeyspace<string, string>("keys", new KeyspaceOptions { Timeout = Until.Limit });
        IKeyspace calls = GridOf(1).GetKeyspace("keys", new KeyspaceOptions { Timeout = Until.Limit });

        // Every shard except the first is blocked.
        Task<string>[] blocked = [.. Enumerable.Range(1, Shards - 1)
            .Select(shard => calls.CallAsync<string, string>("block", KeyOf(shard), KeyOf(shard), cancellationToken: Token).AsTask())];
        await Until.TrueAsync("the procedures have started", () => blocker.Started >= blocked.Length);
        ShardCopy[] copies = [.. Enumerable.Range(1, Shards - 1).Select(shard => cluster.CopyOn(shard, cluster.PrimaryOf(shard)))];
        long leasedAtMs = copies.Max(static copy => copy.FreshAtMs);
        int leaseMs = cluster.SettingsOf(cluster.Silos[0]).Current.LeaseMs;

        await keys.SetAsync(KeyOf(0), "free", cancellationToken: Token);
        Assert.Equal(Shards, (await cluster.StatusAsync()).Shards.Count);
        await Until.TrueAsync("the leases are renewed", () => copies.All(copy => copy.FreshAtMs > leasedAtMs + (2 * leaseMs)));
        Assert.DoesNotContain(blocked, static call => call.IsCompleted);

        blocker.Release();
        await Task.WhenAll(blocked);
        Assert.Equal("written", (await keys.GetAsync(KeyOf(1), cancellationToken: Token)).Value);
        await cluster.UntilDigestsAreEqualAsync(copies: 2);

        IGrid GridOf(int silo) => cluster.ServicesOf(cluster.Silos[silo]).GetRequiredService<IGrid>();
    }

    private static string KeyOf(int shard) => Enumerable.Range(0, 1000).Select(static i => $"key {i}")
        .First(key => ShardHash.Shard(System.Text.Encoding.UTF8.GetBytes(key), Shards) == shard);

    private sealed class Blocker() : GridProcedure<string, string>("block"), IDisposable
    {
        private readonly ManualResetEventSlim _mayEnd = new();
        private int _started;

        public int Started => Volatile.Read(ref _started);

        public void Release() => _mayEnd.Set();

        public void Dispose() => Release();

        protected override async ValueTask<string> RunAsync(ProcedureContext context, string argument)
        {
            await context.SetAsync(argument, "written");
            Interlocked.Increment(ref _started);
            _mayEnd.Wait(Until.Limit);
            return argument;
        }
    }
}
