using System.Security.Cryptography;
using System.Text;
using Grid.Formats.Commands;

namespace Grid.Resp.Hosting;

/// <summary>A silo that serves Redis clients, with the addresses that it advertises. A port is 0 if it is off.</summary>
/// <param name="Silo">The silo's address, which is unique to one run of it.</param>
/// <param name="Host">The host name or IP address.</param>
/// <param name="Port">The port of the standalone server.</param>
/// <param name="ClusterPort">The port that answers as a node of a Redis Cluster.</param>
/// <param name="SentinelPort">The port that answers as a Sentinel.</param>
/// <param name="IsLeaving">Whether clients should move to another silo.</param>
internal sealed record RespNode(string Silo, string Host, int Port, int ClusterPort, int SentinelPort, bool IsLeaving)
{
    /// <summary>The node ID and run ID: 40 hexadecimal digits.</summary>
    public string Id => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Silo)), 0, 20);
}

/// <summary>Presents the silos as a Redis Cluster and as a Sentinel's primary. Immutable.</summary>
/// <remarks>Any silo serves any key, so slots only spread the clients' connections, and silos don't have to agree on them.</remarks>
internal sealed class Topology
{
    /// <param name="nodes">The silos, oldest first.</param>
    /// <param name="local">This silo, which is one of them.</param>
    public Topology(IReadOnlyList<RespNode> nodes, RespNode local)
    {
        (Nodes, Local) = (nodes, local);
        Primary = nodes.FirstOrDefault(static node => !node.IsLeaving) ?? local;
        RespNode[] owners = [.. nodes.Where(static node => node is { ClusterPort: not 0, IsLeaving: false })];
        SlotOwners = owners.Length > 0 ? owners : [local];
    }

    public IReadOnlyList<RespNode> Nodes { get; }

    public RespNode Local { get; }

    /// <summary>The silo that Sentinels name. It is the oldest, so it changes only when it leaves.</summary>
    public RespNode Primary { get; }

    /// <summary>The nodes of the Redis Cluster, in the order of their slots.</summary>
    public IReadOnlyList<RespNode> SlotOwners { get; }

    public RespNode OwnerOf(int slot) => SlotOwners[slot * SlotOwners.Count / ClusterSlots.Count];

    /// <summary>Returns the slots of the owner with an index. Both ends are included.</summary>
    public (int First, int Last) SlotsOf(int owner) => (FirstSlotOf(owner), FirstSlotOf(owner + 1) - 1);

    private int FirstSlotOf(int owner) => ((owner * ClusterSlots.Count) + SlotOwners.Count - 1) / SlotOwners.Count;
}
