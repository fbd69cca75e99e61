using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation.Network;

/// <summary>What becomes of a connection across a partition.</summary>
internal enum Obstruction
{
    Dropped,
    Rejected,

    /// <summary>A sidecar accepts every connection, also one to a closed port.</summary>
    Proxied,
}

/// <summary>The machines of a deployment, their processes, and the network between them.</summary>
internal sealed class PodNetwork
{
    /// <summary>The side that reaches all others.</summary>
    public const int Connected = 0;

    private readonly Dictionary<string, Pod> _pods = [];

    /// <summary>The side of each machine that exists, by its address.</summary>
    public Dictionary<string, int> Sides { get; } = [];

    public Obstruction Obstruction { get; set; }

    /// <summary>The running processes.</summary>
    public IReadOnlyCollection<Pod> Pods => _pods.Values;

    public void Add(Pod pod) => _pods.Add(pod.Address, pod);

    public void Remove(Pod pod) => _pods.Remove(pod.Address);

    public bool IsRunning(Pod pod) => _pods.GetValueOrDefault(pod.Address) == pod;

    /// <summary>Returns the process that responds to a handshake at an address, or null.</summary>
    public Pod? Find(Pod from, string address) => Routes(from, address) ? _pods.GetValueOrDefault(address) : null;

    public bool Reaches(Pod from, Pod to) => Find(from, to.Address) == to;

    /// <summary>Returns the outcome of a connection attempt. No two pods share a machine.</summary>
    public PortState Check(Pod from, string address)
    {
        bool isRefused = Routes(from, address)
            ? Obstruction != Obstruction.Proxied && !_pods.ContainsKey(address)
            : Obstruction == Obstruction.Rejected && Sides.ContainsKey(address);
        return isRefused ? PortState.Refusing : PortState.Unknown;
    }

    /// <summary>Returns whether packets pass between a process and the machine at an address.</summary>
    public bool Routes(Pod from, string to) =>
        Sides.TryGetValue(to, out int side) && (side == Connected || Sides[from.Address] == Connected || Sides[from.Address] == side);
}
