using System.Net;
using Grid.Client.Security;

namespace Grid.Client.Connections;

/// <summary>A configured address.</summary>
/// <param name="Address">The address.</param>
/// <param name="IsAlternate">Whether it is an IPv6 address of a name that also has IPv4 addresses, which silos prefer.</param>
internal readonly record struct Seed(IPEndPoint Address, bool IsAlternate = false);

/// <summary>The cluster that a client connects to.</summary>
/// <param name="ClusterId">The required cluster ID.</param>
/// <param name="Choice">Chooses among the clusters with that ID.</param>
/// <param name="ResolveAsync">Returns the configured addresses, which can change.</param>
/// <param name="Where">Describes those addresses, for messages.</param>
internal sealed record ClusterTarget(string ClusterId, ClusterChoice Choice, Func<Task<Seed[]>> ResolveAsync, string Where)
{
    /// <summary>Whether the client also connects to the addresses that the silos report.</summary>
    public bool Discovery { get; init; } = true;

    /// <summary>Whether nothing names an address, so that the client tries the default.</summary>
    public bool IsDefault { get; init; }

    /// <summary>Where the application sets the address, for messages.</summary>
    public string Setting { get; init; } = "ConnectionStrings:grid";
}
