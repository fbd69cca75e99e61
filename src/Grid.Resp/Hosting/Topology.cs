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
/// <param name="IsLeaving">Whether clients must move to another silo.</param>
internal sealed record RespNode(string Silo, string Host, int Port, int ClusterPort, int SentinelPort, bool IsLeaving)
{
    /// <summary>Whether the silo is slow. Unlike a leaving silo, it keeps the clients that know no other address.</summary>
    public bool IsDemoted { get; init; }

    /// <summary>Whether clients should be directed to the silo.</summary>
    public bool IsPreferred => !IsLeaving && !IsDemoted;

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
        Nodes = nodes;
        Local = local;
        Primary = SelectBest(nodes)[0];
        SlotOwners = SelectBest(nodes.Where(static node => node.ClusterPort != 0));
    }

    public IReadOnlyList<RespNode> Nodes { get; }

    public RespNode Local { get; }

    /// <summary>The silo that Sentinels name. It is the oldest healthy one, so a join does not change it.</summary>
    public RespNode Primary { get; }

    /// <summary>The nodes of the Redis Cluster, in the order of their slots.</summary>
    public IReadOnlyList<RespNode> SlotOwners { get; }

    public RespNode OwnerOf(int slot) => SlotOwners[slot * SlotOwners.Count / ClusterSlots.Count];

    /// <summary>Returns the slots of the owner with an index. Both ends are included.</summary>
    public (int First, int Last) SlotsOf(int owner) => (FirstSlotOf(owner), FirstSlotOf(owner + 1) - 1);

    /// <summary>Returns the healthy nodes, or else the demoted one, or else this one.</summary>
    private RespNode[] SelectBest(IEnumerable<RespNode> nodes)
    {
        RespNode[] staying = [.. nodes.Where(static node => !node.IsLeaving).DefaultIfEmpty(Local)];
        RespNode[] preferred = Array.FindAll(staying, static node => node.IsPreferred);
        return preferred.Length > 0 ? preferred : staying;
    }

    private int FirstSlotOf(int owner) => ((owner * ClusterSlots.Count) + SlotOwners.Count - 1) / SlotOwners.Count;
}
