using System.Net;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>A pod's network namespace and its link to the bridge.</summary>
/// <param name="Address">The pod's address.</param>
/// <param name="NamespaceFile">The file that keeps the namespace alive until the sandbox ends.</param>
/// <param name="Name">The name of the link's end at the bridge.</param>
internal sealed record PodLink(IPAddress Address, string NamespaceFile, string Name)
{
    /// <summary>Removes the link. Packets to the pod are then dropped, and its peers receive no reset.</summary>
    public Task RemoveAsync() => Command.RunAsync("ip", "link", "delete", Name);
}

/// <summary>Connects pods to the bridge that <c>sandbox.sh</c> creates. No address is used twice.</summary>
internal sealed class PodNetwork
{
    /// <summary>The address of the tests and of the DNS server.</summary>
    public static readonly IPAddress BridgeAddress = IPAddress.Parse("10.244.0.1");

    private const string Script = """
        touch "$1"
        unshare --net="$1" ip link set lo up
        ip link add "$2" master pods up type veth peer name eth0 netns "$1"
        nsenter --net="$1" sh -ec "ip address add $3/16 dev eth0; ip link set eth0 up; ip route add default via $4"
        """;

    private int _count;

    public async Task<PodLink> ConnectAsync()
    {
        int number = Interlocked.Increment(ref _count);
        IPAddress address = new([10, 244, (byte)(1 + (number / 250)), (byte)(1 + (number % 250))]);
        PodLink link = new(address, Path.Combine(Sandbox.Work("networks"), $"{number}"), $"pod{number}");
        await Command.RunAsync("sh", "-ec", Script, "sh", link.NamespaceFile, link.Name, $"{address}", $"{BridgeAddress}");
        return link;
    }
}
