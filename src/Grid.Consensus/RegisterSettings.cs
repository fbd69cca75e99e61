using System.Net;
using Grid.Client.Hosting;

namespace Grid.Consensus;

/// <summary>The settings that a silo needs to find or bootstrap a cluster with embedded metadata.</summary>
internal sealed record RegisterSettings
{
    public required string ClusterId { get; init; }

    public required string ServiceId { get; init; }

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
}
