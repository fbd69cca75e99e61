using Grid.Client;
using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.Server;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

/// <summary>Runs the entity cache in external clients of three silo processes that have TLS, users and no model.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class CacheClusterTests(PostgreSqlDatabase postgres, SqliteDatabase sqlite)
    : IClassFixture<PostgreSqlDatabase>, IClassFixture<SqliteDatabase>
{
    [Fact]
    public async Task Every_read_has_a_current_state_while_each_silo_is_killed_and_restarted()
    {
        await using SecureCluster cluster = await SecureCluster.StartAsync("--Grid:ShardCount=6", GridProcesses.NoFreezes);
        await cluster.AddUserAsync("clinic", "secret", "entity-cache=data");
        string[] settings = [.. cluster.ClientSettings("clinic", "secret").Select(static pair => $"{pair.Key}={pair.Value}")];
        IHost[] clients = [.. Enumerable.Range(0, 2).Select(_ => EmbeddedHost.Build(static builder => builder.AddGridClient(), settings))];
        await Task.WhenAll(clients.Select(static client => client.StartAsync()));
        foreach (int seed in Seeds.From(0, SecureCluster.SiloCount))
        {
            TestDatabase database = seed % 2 == 0 ? postgres : sqlite;
            await using ClinicContext context = ClinicApp.OpenPlain(Use);
            await context.Database.EnsureCreatedAsync();
            CacheRun run = new(seed, Use, Array.ConvertAll(clients, EmbeddedHost.GridOf))
            {
                Fault = async () =>
                {
                    await cluster.KillAsync(seed % SecureCluster.SiloCount);
                    cluster.StartSilo(seed % SecureCluster.SiloCount);
                    await cluster.WaitUntilReadyAsync();
                },
            };
            await run.RunAsync();
            Assert.Empty(run.Violations);

            void Use(DbContextOptionsBuilder options) => database.Use(options, "clinic");
        }

        await Task.WhenAll(clients.Select(EmbeddedHost.StopAsync));
    }
}
