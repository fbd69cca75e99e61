using System.Net;
using Grid.Client.Hosting;

namespace Grid.Consensus;

/// <summary>The settings that a silo needs to find or bootstrap a cluster with embedded metadata.</summary>
internal sealed record RegisterSettings
{
    public required string ClusterId { get; init; }

    public required string ServiceId { get; init; }

    /// <summary>The name of the installation, or null.</summary>
    public string? Installation { get; init; }

    /// <summary>The endpoint at which other silos reach this silo.</summary>
    public required IPEndPoint Address { get; init; }

    /// <summary>This silo's port for clients, or 0.</summary>
    public int GatewayPort { get; init; }

    /// <summary>Whether the port was assigned dynamically, so that its next user is probably a different silo.</summary>
    public bool HasAnyPort { get; init; }

    /// <summary>The seed silos. The first one bootstraps the cluster. If the list is empty, this silo bootstraps its own cluster.</summary>
    public required IReadOnlyList<HostPort> Silos { get; init; }

    public string Zone { get; init; } = "";

    /// <summary>The directory for the voter's state, or null to keep it in memory only.</summary>
    public string? Folder { get; init; }

    /// <summary>The target number of voters.</summary>
    public int Voters { get; init; } = 3;

    /// <summary>The number of silos that a new cluster waits for.</summary>
    public int ExpectedSilos { get; init; } = 1;

    /// <summary>Whether the silo holds no data. It never bootstraps, and votes only from a renewal until another silo can.</summary>
    public bool IsDataless { get; init; }

    /// <summary>Whether the cluster may start again empty after all of its silos have stopped.</summary>
    public bool IsCache { get; init; }

    /// <summary>Resolves a host name.</summary>
    public Func<string, Task<IPAddress[]>> Resolve { get; init; } = HostNames.ResolveAsync;

    /// <inheritdoc cref="FindServiceName"/>
    public HostPort? ServiceName => FindServiceName(Silos);

    /// <summary>Returns whether another silo's settings allow it to be in this silo's cluster.</summary>
    public bool Matches(VoterHandshake other) =>
        HasSameIds(other) && (Installation is null || other.Installation is null || Installation == other.Installation);

    /// <summary>Returns whether another silo has this silo's cluster ID and service ID.</summary>
    public bool HasSameIds(VoterHandshake other) => other.ClusterId == ClusterId && other.ServiceId == ServiceId;

    /// <summary>Returns the only seed if it is a DNS name that can stand for several machines; otherwise null.</summary>
    public static HostPort? FindServiceName(IReadOnlyList<HostPort> seeds)
    {
        if (seeds is not [var only] || IPAddress.TryParse(only.Host, out _))
            return null;
        string[] ownNames = ["localhost", Environment.MachineName];
        return ownNames.Contains(only.Host.Split('.')[0], StringComparer.OrdinalIgnoreCase) ? null : only;
    }
}
