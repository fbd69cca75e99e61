using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Stores;
using Microsoft.EntityFrameworkCore;
using Npgsql;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework.Comparison;

/// <summary>Checks that a database behind Grid ends as if the application had used <c>Find</c> and <c>SaveChanges</c>.</summary>
public sealed class ComparisonTests : IDisposable
{
    private readonly TemporaryDirectory _home = new();

    public void Dispose() => _home.Dispose();

    [Fact]
    public Task Generated_calls_match_EF_Core_on_SQLite() =>
        RunAsync(firstSeed: 0, (options, name) => options.UseSqlite($"Data Source={Path.Combine(_home.Sub("sqlite"), name)}"));

    [Fact]
    public async Task Generated_calls_match_EF_Core_on_PostgreSQL()
    {
        await using PostgreSqlServer server = await PostgreSqlServer.StartAsync(_home.Sub("postgres"), "fsync=off");
        await RunAsync(
            firstSeed: 100, (options, name) => options.UseNpgsql($"{server.Connection};Database={name}"), NpgsqlConnection.ClearAllPools);
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public Task Generated_calls_match_EF_Core_on_MySQL() => MySqlServer.RunAsync(static use => RunAsync(firstSeed: 200, use));

    private static async Task RunAsync(
        int firstSeed, Func<DbContextOptionsBuilder, string, DbContextOptionsBuilder> use, Action? afterSeed = null)
    {
        foreach (int seed in Seeds.From(firstSeed, count: 4))
        {
            await new ComparisonRun(seed, name => use(new DbContextOptionsBuilder(), name)).RunAsync();
            afterSeed?.Invoke();
        }
    }
}
