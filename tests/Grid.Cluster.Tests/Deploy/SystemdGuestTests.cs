using System.Runtime.InteropServices;
using Grid.Cluster.Tests.Server;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Installs one silo in an emulated machine with real systemd. Its peers never start.</summary>
[Collection(Processes.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SystemdGuestTests : IAsyncDisposable
{
    private const string Host = "127.0.0.1";
    private const string BootId = "cat /proc/sys/kernel/random/boot_id";

    private readonly OperatorMachine _machine = new();
    private readonly int[] _ports = Ports.Row(2);

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task The_service_logs_with_priorities_is_validated_in_its_sandbox_and_does_not_block_the_boot()
    {
        Assert.SkipUnless(RuntimeInformation.OSArchitecture == Architecture.X64, "The guest runs this machine's x64 runtime.");
        await _machine.Hosts.BootGuestAsync(Host);
        await _machine.ExpectAsync($"""
            grid init {Host} 127.0.0.2 127.0.0.3 --systemd --shards 2 --silo-port {_ports[0]} --gateway-port {_ports[1]}
            rm -r grid-cluster/silos/127.0.0.[23]
            sed -i 's/"Grid": ./& "Misspelled": 1,/' grid-cluster/silos/*/silo.json
            """);
        Assert.Contains("is not ready", await _machine.ExpectAsync("grid-cluster/start --wait 1", ExitCode.Failed));
        await WaitUntilAsync("journalctl --unit grid --priority warning | grep Misspelled");

        await ExpectValidationInSandboxAsync();
        await ExpectBootWithoutPeersAsync();
        await ExpectReadinessAndErrorsAsync();
    }

    /// <summary>The service's user may read the key, but the unit hides /home until a drop-in shows it.</summary>
    private async Task ExpectValidationInSandboxAsync()
    {
        const string Apply = "grid cluster apply --dry-run --set Security:Key=/home/silo.key";
        await RunAsync("cp -p /etc/grid/silo.key /home");
        Assert.Contains("Security:Key is not the path of a file", await _machine.ExpectAsync(Apply, ExitCode.Failed));
        await RunAsync(@"printf '[Service]\nProtectHome=read-only\n' >/etc/systemd/system/grid.service.d/home.conf; systemctl daemon-reload");
        await _machine.ExpectAsync(Apply);
        Assert.DoesNotContain("grid", await RunAsync("systemctl --failed"));
    }

    private async Task ExpectBootWithoutPeersAsync()
    {
        string boot = await RunAsync(BootId);
        await RunAsync("systemd-run --quiet --on-active=5 --timer-property=AccuracySec=1 systemctl start reboot.target");
        await WaitUntilAsync($"[ $({BootId}) != {boot} ] && systemctl is-active multi-user.target");
        Assert.Equal("activating", await RunAsync("systemctl show --property ActiveState --value grid"));
    }

    private async Task ExpectReadinessAndErrorsAsync()
    {
        await RunAsync("""
            echo '{ "Grid": { "ShardCount": 2, "Replicas": 0 }, "Silo": { "HttpPort": 0 } }' >/etc/grid/silo.json
            systemctl restart grid
            systemctl show --property StatusText grid | grep -i ready
            echo '{ "Grid": { "Replicas": 99 } }' >/etc/grid/silo.json
            systemctl restart --no-block grid
            """);
        await WaitUntilAsync("journalctl --unit grid --priority err | grep 'grid: '");
    }

    private Task<string> RunAsync(string script) => _machine.Hosts.RunAsync(Host, script);

    private Task WaitUntilAsync(string script) => _machine.Hosts.WaitUntilAsync(Host, $"sleep 5; {script}");
}
