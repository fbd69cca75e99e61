using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Stores;
using Grid.Testing;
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
    public async Task Generated_calls_match_EF_Core_on_MySQL()
    {
        string installed = Path.Combine(ConfigurationPagesTests.Root(), "artifacts", "mysql", "bin", "mysqld");
        bool isChosen = Environment.GetEnvironmentVariable("GRID_MYSQLD") is { Length: > 0 };
        string? program = !isChosen && File.Exists(installed) ? installed : Tool.Find("mysqld");
        Assert.SkipWhen(
            program is null, "This test needs mysqld on the PATH or in GRID_MYSQLD. With micromamba, 'bash .ci/run --all' installs it.");
        string folder = _home.Sub("mysql");
        int port = Ports.Free(1)[0];
        string[] common = ["--no-defaults", $"--user={Environment.UserName}", $"--datadir={folder}/data", "--innodb-flush-log-at-trx-commit=0"];
        await using (ChildProcess setup = ChildProcess.Start(program!, [.. common, "--initialize-insecure"], folder))
            Assert.True(await setup.ExitAsync(Until.Limit) == 0, setup.Errors);
        await using ChildProcess server = ChildProcess.Start(
            program!,
            [.. common, "--bind-address=127.0.0.1", $"--port={port}", $"--socket={folder}/socket", "--mysqlx=OFF", "--skip-log-bin"], folder);
        await Until.TrueAsync(() => server.Errors.Contains("ready for connections", StringComparison.Ordinal), () => server.Errors);
        await RunAsync(
            firstSeed: 200, (options, name) => options.UseMySQL($"Server=127.0.0.1;Port={port};User=root;Database={name};SslMode=Disabled"));
    }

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
