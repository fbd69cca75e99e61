using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Upgrades;
using Grid.Harness.Databases;
using Grid.Harness.Processes;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Runs entity stores in three silo processes, in front of PostgreSQL.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class StoreClusterTests : IAsyncLifetime
{
    private const string Behind = HarnessDatabase.WriteBehind;
    private const string Through = HarnessDatabase.WriteThrough;

    private HarnessDatabase _database = null!;
    private ItemStores _items = null!;

    public async ValueTask InitializeAsync()
    {
        Assert.SkipWhen(PostgreSqlProcess.Programs is null, "This test needs PostgreSQL (Debian: apt-get install postgresql).");
        _database = await HarnessDatabase.StartAsync(network: null, TestContext.Current.CancellationToken);
        _items = new ItemStores(_database);
    }

    public ValueTask DisposeAsync() => _database?.DisposeAsync() ?? default;

    [Fact]
    public async Task Unsaved_entries_and_acknowledged_rows_survive_an_upgrade_a_rollback_and_the_loss_of_all_silos()
    {
        string previous = (await PreviousRelease.GetAsync()).PrepareHarness();
        using TemporaryDirectory home = new();
        await using MixedCluster cluster = await MixedCluster.StartAsync(home, previous, [GridProcesses.NoFreezes, .. _database.SiloArguments]);
        foreach ((int silo, string binary) in new[] { (0, GridBinary.Harness), (1, GridBinary.Harness), (0, previous) })
        {
            await UseClientAsync(MixedClients.BuildCurrent(cluster.Gateways), async grid =>
            {
                await _items.WriteAsync(grid, Through);
                await _items.BreakAsync();
                await _items.WriteAsync(grid, Behind);
                await cluster.ReplaceAsync(silo, binary);
                await _items.CheckEntriesAsync(grid, Behind);
                await _items.WriteAsync(grid, Behind);
                await _items.RepairAsync();
                await _items.CheckAsync(grid);
                Assert.Empty(await grid.GetKeyspace(Behind).GetSetAsideEntriesAsync());
            });
        }

        // The previous release would write the old rows back if it found the marks of a write-through without its decision.
        int[] silos = [.. Enumerable.Range(0, MixedCluster.Silos)];
        await UseClientAsync(MixedClients.BuildCurrent(cluster.Gateways), async grid =>
        {
            await _items.WriteAsync(grid, Through);
            Array.ForEach(silos, silo => cluster.Silo(silo).Kill());
            foreach (int silo in silos)
                await cluster.StartAgainAsync(silo, previous);
            await cluster.UntilHealthyAsync();
        });
        await UseClientAsync(MixedClients.BuildCurrent(cluster.Gateways), _items.CheckAsync);
    }

    [Fact]
    public async Task Stores_work_with_TLS_and_users_and_through_a_failover()
    {
        await using SecureCluster cluster =
            await SecureCluster.CreateAsync(["--Grid:ShardCount=6", GridProcesses.NoFreezes, .. _database.SiloArguments]);
        cluster.SiloBinary = GridBinary.Harness;
        for (int silo = 0; silo < SecureCluster.SiloCount; silo++)
            cluster.StartSilo(silo);
        await cluster.WaitUntilReadyAsync();
        await cluster.AddUserAsync("shop", "secret", $"{Behind}=data", $"{Through}=data");
        await UseClientAsync([.. cluster.ClientSettings("shop", "secret").Select(static pair => $"{pair.Key}={pair.Value}")], async grid =>
        {
            await _items.WriteAsync(grid, Through);
            await _items.BreakAsync();
            await _items.WriteAsync(grid, Behind);
            await cluster.KillAsync(1);
            await _items.WriteAsync(grid, Behind);
            await _items.RepairAsync();
            await _items.WriteAsync(grid, Through);
            await _items.CheckAsync(grid);

            // The children wait for a barrier, which the silos run without a user.
            await using ItemContext context = _database.Open();
            await context.Database.ExecuteSqlRawAsync("""ALTER TABLE "Items" ADD FOREIGN KEY ("Number") REFERENCES "Items" NOT VALID""");
            for (long parent = 100; parent < 106; parent++)
            {
                await grid.GetKeyspace<long, Item>(Behind).SetAsync(parent, new Item(parent, parent, "parent"));
                await grid.GetKeyspace<long, Item>(Through).SetAsync(-parent, new Item(-parent, parent, "child"));
            }

            Assert.Equal(12, await context.Items.CountAsync(static row => row.Number >= 100));
        });
    }

    private static Task UseClientAsync(string[] settings, Func<IGrid, Task> use) =>
        UseClientAsync(EmbeddedHost.Build(static builder => builder.AddGridClient(), settings), use);

    private static async Task UseClientAsync(IHost built, Func<IGrid, Task> use)
    {
        using IHost client = built;
        await client.StartAsync();
        await use(EmbeddedHost.GridOf(client));
        await client.StopAsync();
    }
}
