using Grid.Client;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Upgrades;
using Grid.Server;
using Grid.Server.Clusters;
using Grid.Server.Installation.Programs;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Installs clusters through real sshd and sudo, as a user who is not root.</summary>
[Collection(Processes.Name)]
public sealed class InstallerTests : IAsyncDisposable
{
    private const string Addresses = "127.0.0.1 127.0.0.2 127.0.0.3";
    private const string Added = "127.0.0.4";
    private const string RootsKey = "/etc/private.key";

    /// <summary>The tool, on a machine that has no other program than ssh.</summary>
    private const string BareTool = """PATH="$SSH_ONLY" "$PROGRAM/grid" """;

    private readonly OperatorMachine _machine = new();
    private readonly int[] _ports = Ports.Row(7);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private SshHosts Hosts => _machine.Hosts;

    private string Init => $"""
        init {Addresses} --systemd --shards 4 --silo-port {_ports[0]} --gateway-port {_ports[1]} --http-port {_ports[3]}
        sed -i 's/"Grid": ./& "RebalanceDelayMs": 1000,/' grid-cluster/silos/*/silo.json
        """;

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task A_cluster_is_created_changed_upgraded_and_extended_on_unlike_hosts()
    {
        await Hosts.BootAsync("127.0.0.1 127.0.0.3");
        await Hosts.BootAsync("127.0.0.2", shell: "/bin/tcsh");
        await Hosts.RunAsync("127.0.0.3", "groupadd --system grid && mkdir /etc/grid");
        await _machine.ExpectAsync(BareTool + Init);
        if (Suite.IsFullRun)
            await ExpectFailedCheckToInstallNothingAsync();
        await _machine.ExpectAsync("grid-cluster/start");
        await using ClusterConnection cluster = await _machine.ConnectAsync();
        IKeyspace<string, string> orders = cluster.Grid.GetKeyspace<string, string>("orders");
        await orders.SetAsync("1", "paid", cancellationToken: Token);

        await Hosts.RunAsync("127.0.0.1", $"install -m 600 /etc/grid/silo.key {RootsKey}");
        string refusal = await _machine.ExpectAsync($"{BareTool} cluster apply --set Security:Key={RootsKey}", ExitCode.Failed);
        Assert.Contains("validate the settings on 127.0.0.1", refusal);
        Assert.Contains(RootsKey, refusal);
        await _machine.ExpectAsync($"{BareTool} cluster apply --set Grid:NodeLeftDelayMs=4321");

        await _machine.ExpectAsync($"""cp -Rs "$PROGRAM" next && touch next/new-build && {BareTool} cluster upgrade --program next""");

        // The tool does not copy a runtime that a distribution has built for itself.
        bool copiesRuntime = Suite.IsFullRun && LocalRuntime.Platform is "linux-x64" or "linux-arm64";
        await Hosts.BootAsync(Added, hasRuntime: !copiesRuntime);
        await _machine.ExpectAsync($"rm -r next && {BareTool} cluster add {Added}");

        Assert.Equal("paid", (await orders.GetAsync("1", cancellationToken: Token)).Value);
        foreach (string host in $"{Addresses} {Added}".Split(' '))
        {
            Assert.True(File.Exists($"{Hosts.RootOf(host)}/opt/grid/new-build"));
            Assert.Contains("\"NodeLeftDelayMs\": 4321", await File.ReadAllTextAsync($"{Hosts.RootOf(host)}/etc/grid/applied.json", Token));
        }

        Assert.Equal("grid 600", await Hosts.RunAsync(Added, "stat -c '%U %a' /etc/grid/* | sort -u"));
        await _machine.ExpectAsync($"ssh {Added} grid --version");
    }

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public async Task A_cluster_of_the_previous_release_is_changed_extended_and_upgraded()
    {
        const string AsAdministrator = "--config grid-cluster/admin/silo.json --timeout 60";
        string previous = (await PreviousRelease.GetAsync()).Server;
        await Hosts.BootAsync($"{Addresses} {Added}");
        foreach (string host in Addresses.Split(' '))
        {
            await Hosts.RunAsync(host, """
                ln -s /opt/dotnet/dotnet /usr/local/bin
                sed -i 's#secure_path=#&/usr/local/bin:#' /etc/sudoers
                """);
        }

        await _machine.ExpectAsync($"'{previous}' {Init}\ngrid-cluster/start; grid set order 42 {AsAdministrator}");
        await _machine.ExpectAsync($"{BareTool} cluster apply --set Grid:NodeLeftDelayMs=4321; {BareTool} cluster add {Added}");
        Assert.StartsWith(PreviousRelease.Version, await Hosts.RunAsync(Added, "grid --version"));
        await _machine.ExpectAsync($"{BareTool} cluster backup $SHARED/backups --backup-port {_ports[2]}");
        await _machine.ExpectAsync($"{BareTool} cluster upgrade; grid-cluster/backup/start; {BareTool} cluster stop; grid-cluster/start");

        Assert.Equal((await _machine.ExpectAsync("grid --version")).Trim(), await Hosts.RunAsync("127.0.0.1", "grid --version"));
        Assert.StartsWith("42", await _machine.ExpectAsync($"grid get order {AsAdministrator}"));
    }

    private async Task ExpectFailedCheckToInstallNothingAsync()
    {
        const string Settings = "grid-cluster/silos/127.0.0.2/silo.json";
        await _machine.ExpectAsync($"""sed -i.valid 's/"Grid": ./& "Replicas": 99,/' {Settings}""");

        Assert.Contains("Grid:Replicas", await _machine.ExpectAsync($"{BareTool} cluster start", ExitCode.Failed));
        foreach (string host in Addresses.Split(' '))
        {
            Assert.Empty(Directory.GetFiles(Hosts.RootOf(host), "silo.key", SearchOption.AllDirectories));
            Assert.Empty(Directory.GetFiles(Hosts.RootOf(host), "grid*.service", SearchOption.AllDirectories));
        }

        await _machine.ExpectAsync($"mv {Settings}.valid {Settings}");
    }
}
