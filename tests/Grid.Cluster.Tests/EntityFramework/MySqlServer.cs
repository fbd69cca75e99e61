using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Microsoft.EntityFrameworkCore;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>A private MySQL server on loopback.</summary>
internal static class MySqlServer
{
    /// <summary>Runs a test, which gets a function that selects a database by its name.</summary>
    public static async Task RunAsync(Func<Func<DbContextOptionsBuilder, string, DbContextOptionsBuilder>, Task> test)
    {
        string installed = Path.Combine(ConfigurationPagesTests.Root(), "artifacts", "mysql", "bin", "mysqld");
        bool isChosen = Environment.GetEnvironmentVariable("GRID_MYSQLD") is { Length: > 0 };
        string? program = !isChosen && File.Exists(installed) ? installed : Tool.Find("mysqld");
        Assert.SkipWhen(
            program is null, "This test needs mysqld on the PATH or in GRID_MYSQLD. With micromamba, 'bash .ci/run --all' installs it.");
        using TemporaryDirectory home = new();
        string folder = home.Sub("mysql");
        int port = Ports.Free(1)[0];
        string[] common =
            ["--no-defaults", $"--user={Environment.UserName}", $"--datadir={folder}/data", "--innodb-flush-log-at-trx-commit=0"];
        await using (ChildProcess setup = ChildProcess.Start(program!, [.. common, "--initialize-insecure"], folder))
            Assert.True(await setup.ExitAsync(Until.Limit) == 0, setup.Errors);
        await using ChildProcess server = ChildProcess.Start(
            program!,
            [.. common, "--bind-address=127.0.0.1", $"--port={port}", $"--socket={folder}/socket", "--mysqlx=OFF", "--skip-log-bin"],
            folder);
        await Until.TrueAsync(() => server.Errors.Contains("ready for connections", StringComparison.Ordinal), () => server.Errors);
        await test((options, name) => options.UseMySQL($"Server=127.0.0.1;Port={port};User=root;Database={name};SslMode=Disabled"));
    }
}
