using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Grid.Server.Clusters;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs the README's commands for a production cluster, on loopback addresses and free ports.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class InitClusterTests : IAsyncDisposable
{
    private const string Hosts = "127.0.0.1 127.0.0.2 127.0.0.3";
    private const string Build = "dotnet run -c Release --project src/Grid.Server --";
    private const string Built = "src/Grid.Server/bin/Release/net11.0/grid";
    private const string AsAdministrator = "--config grid-cluster/admin/silo.json --timeout 60";

    private readonly OperatorMachine _machine = new();

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task The_start_script_installs_services_that_survive_the_death_of_all_silos()
    {
        await _machine.Hosts.BootAsync(Hosts);
        await StartKillAndRestartAsync("--systemd", Ports.Row(5), async () =>
        {
            foreach (string host in Hosts.Split(' '))
                await _machine.Hosts.PowerOffAsync(host);
            await _machine.Hosts.BootAsync(Hosts);
        });
    }

    [Fact]
    public async Task Three_commands_start_a_secure_cluster_that_survives_the_death_of_all_silos()
    {
        int[] ports = Ports.Row(5);
        await StartKillAndRestartAsync("", ports, () => Task.Run(() => Assert.Equal(3, _machine.Kill())));

        string gateway = $"-g 127.0.0.1:{ports[1]}";
        (await RunAsync($"grid get order {gateway} --timeout 5")).Expect(ExitCode.Unreachable);
        CommandOutcome stranger = await RunAsync(
            $"GRID__Security__Certificate=grid-cluster/certificates/client.crt grid get order {gateway} --timeout 60");
        Assert.Contains("authenticat", stranger.Expect(ExitCode.Unreachable).Errors, StringComparison.Ordinal);

        string doctor = "grid doctor --config grid-cluster/silos/127.0.0.2/silo.json --timeout 60";
        CommandOutcome refused = (await RunAsync(doctor)).Expect(ExitCode.No);
        string advice = refused.Output.Split('\n').Single(static line => line.Contains("grid user add", StringComparison.Ordinal));
        (await RunAsync($"{advice.Split(": ")[^1]} {AsAdministrator}")).Expect(ExitCode.Done);
        CommandOutcome examined = (await RunAsync($"{doctor} --allow-warnings")).Expect(ExitCode.Done);
        Assert.Contains("[replicas.silos]", examined.Output, StringComparison.Ordinal);

        // The administrator's settings and the writes do not depend on the first host.
        Assert.Equal(1, _machine.Kill("127.0.0.1"));
        (await RunAsync($"grid set order 43 {AsAdministrator}")).Expect(ExitCode.Done);
    }

    /// <summary>Replaces the README's hosts, and its build with the binary that was built for the tests.</summary>
    private static string[] ReadCommands() =>
    [
        .. File.ReadLines(Path.Combine(ConfigurationPagesTests.Root(), "README.md"))
            .SkipWhile(static line => !line.Contains($"{Build} init", StringComparison.Ordinal))
            .TakeWhile(static line => line.Length > 0)
            .Select(static line => line.Split('#')[0].Trim()
                .Replace("host1 host2 host3", Hosts, StringComparison.Ordinal)
                .Replace(Build, "grid", StringComparison.Ordinal)
                .Replace(Built, "grid", StringComparison.Ordinal)),
    ];

    private async Task StartKillAndRestartAsync(string option, int[] ports, Func<Task> kill)
    {
        string[] commands = ReadCommands();
        Assert.Equal(3, commands.Length);
        commands[0] += $" {option} --silo-port {ports[0]} --gateway-port {ports[1]} --http-port {ports[2]}";
        foreach (string command in commands)
            (await RunAsync(command)).Expect(ExitCode.Done);
        await PersistAsync("order", "42");

        await kill();
        (await RunAsync(commands[1])).Expect(ExitCode.Done);

        Assert.Equal("42", (await RunAsync($"grid get order {AsAdministrator}")).Expect(ExitCode.Done).Output.Trim());
    }

    /// <summary>Only a persisted write is on disk when it returns, and the command line has no option for that.</summary>
    private async Task PersistAsync(string key, string value)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        await using ClusterConnection cluster = await _machine.ConnectAsync();
        await cluster.Grid.GetKeyspace<string, string>("default", new KeyspaceOptions { Durability = Durability.Persisted })
            .SetAsync(key, value, cancellationToken: token);
    }

    private Task<CommandOutcome> RunAsync(string command) => _machine.RunAsync(command);
}
