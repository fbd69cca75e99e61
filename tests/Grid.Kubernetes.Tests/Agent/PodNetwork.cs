using System.Collections.Concurrent;
using System.Net;
using Grid.Testing;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>A pod's network namespace and its link to the bridge.</summary>
/// <param name="Address">The pod's address.</param>
/// <param name="NamespaceFile">The file that keeps the namespace alive until the sandbox ends.</param>
/// <param name="Name">The name of the link's end at the bridge.</param>
internal sealed record PodLink(IPAddress Address, string NamespaceFile, string Name)
{
    /// <summary>Removes the link. Packets to the pod are then dropped, and its peers receive no reset.</summary>
    public Task RemoveAsync() => Command.RunAsync("ip", "link", "delete", Name);

    /// <summary>Applies nftables rules in the pod's namespace.</summary>
    public Task FilterAsync(string rules) => Command.RunAsync("nsenter", $"--net={NamespaceFile}", "nft", rules);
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

    private readonly ConcurrentDictionary<PodLink, Sidecar?> _links = [];
    private int _count;

    /// <summary>Whether new pods send all of their connections through a proxy, as in a service mesh.</summary>
    public bool AddsSidecars { get; set; }

    /// <summary>Returns the link of a pod's address.</summary>
    public PodLink LinkOf(string address) => _links.Keys.Single(link => $"{link.Address}" == address);

    public async Task<PodLink> ConnectAsync()
    {
        int number = Interlocked.Increment(ref _count);
        IPAddress address = new([10, 244, (byte)(1 + (number / 250)), (byte)(1 + (number % 250))]);
        PodLink link = new(address, Path.Combine(Sandbox.Work("networks"), $"{number}"), $"pod{number}");
        await Command.RunAsync("sh", "-ec", Script, "sh", link.NamespaceFile, link.Name, $"{address}", $"{BridgeAddress}");
        _links[link] = null;
        if (AddsSidecars)
        {
            await link.FilterAsync(Sidecar.RulesFor(address));
            _links[link] = await Sidecar.StartAsync(link.NamespaceFile);
        }

        return link;
    }

    /// <summary>Stops the sidecars, and adds no more.</summary>
    public async Task RemoveSidecarsAsync()
    {
        AddsSidecars = false;
        foreach ((PodLink link, Sidecar? sidecar) in _links)
        {
            _links[link] = null;
            await (sidecar?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }
}
