using Grid.Cluster.Tests.Server;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Runs the cluster of <c>grid init</c> on hosts that differ from this one, in namespaces without a network.</summary>
[Collection(Processes.Name)]
public sealed class OtherHostsTests
{
    /// <summary>Each host has its own name and /etc/hosts. Only host1, which must bootstrap the cluster, maps its name to 127.0.1.1.</summary>
    private const string Script = """
        grid=$1
        PATH=$PATH:/usr/sbin
        ip link set lo up
        ip address add 192.0.2.1/24 dev lo
        printf '127.0.0.1 localhost\n192.0.2.1 host1\n192.0.2.2 host2\n192.0.2.3 host3\n' | tee host2 >host3
        sed s/192.0.2.1/127.0.1.1/ host2 >host1
        on() { unshare --mount --uts sh -ec 'hostname $0; mount --bind $0 /etc/hosts; exec "$@"' "$@"; }

        on host1 "$grid" init host1 host2 host3
        for host in host1 host2 host3; do
          { on $host "$grid" serve --config grid-cluster/silos/$host/silo.json --http-port 0 --Grid:DataDirectory="$PWD/data/$host" \
              --Grid:ShardCount=4 --Grid:ProbesMissedMax=10 || touch failed; } 2>&1 | tee $host.log &
        done
        until grep -qs 'set hello world' host1.log; do [ ! -e failed ]; sleep 0.2; done
        on host1 "$grid" set order paid --config grid-cluster/admin/silo.json --gateway host1:30000 --timeout 60
        [ "$(on host2 "$grid" get order --config grid-cluster/admin/silo.json --timeout 60)" = paid ]
        """;

    [Fact]
    public async Task A_cluster_serves_with_the_hosts_file_of_Debian_and_the_socket_code_of_other_systems()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "This test creates namespaces, which needs root.");
        Tool.Need("ip");
        using TemporaryDirectory home = new();
        await using ChildProcess hosts = ChildProcess.Start(
            "unshare",
            ["--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", Script, "sh", GridBinary.Path],
            home.Sub("hosts"),
            new Dictionary<string, string> { ["GRID_PORTABLE_SOCKETS"] = "1", ["TMPDIR"] = home.Sub("tmp") });
        Assert.True(await hosts.ExitAsync(2 * Until.Limit) == 0, hosts.Output + hosts.Errors);
        Assert.DoesNotContain("/etc/hosts", hosts.Output + hosts.Errors);
    }
}
