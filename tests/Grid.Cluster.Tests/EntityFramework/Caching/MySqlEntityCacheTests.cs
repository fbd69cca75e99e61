using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Caching;

[Trait(Suite.Name, Suite.Extended)]
public sealed class MySqlEntityCacheTests
{
    [Fact]
    public Task Every_read_has_a_current_state_despite_rollbacks_kills_and_evictions() => MySqlServer.RunAsync(async use =>
    {
        await using InProcessGrid grid = new(null, static options => options.ShardCount = 4, static client => client.Timeout = Until.Limit);
        await using ClinicContext context = ClinicApp.OpenPlain(options => use(options, "clinic"));
        await context.Database.EnsureCreatedAsync();
        foreach (int seed in Seeds.From(0, count: 2))
        {
            CacheRun run = new(seed, options => use(options, "clinic"), grid, grid);
            await run.RunAsync();
            Assert.Empty(run.Violations);
        }
    });
}
