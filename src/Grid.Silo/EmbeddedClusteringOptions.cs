using Grid.Client.Hosting;

namespace Grid.Silo;

/// <summary>Options for embedded clustering, in which the silos store membership and shard records themselves.</summary>
public sealed class EmbeddedClusteringOptions
{
    /// <summary>
    /// Gets the seed silos, as HOST:PORT of their silo ports. List any silos that are likely to be running; a host name may resolve to
    /// several. The first silo bootstraps the cluster after a majority of the list has reported that no cluster exists. If the list is
    /// empty, this silo bootstraps its own cluster. If it is one DNS name, such as that of a headless service, the silos
    /// at its addresses elect the one that bootstraps.
    /// </summary>
    public IList<string> Silos { get; } = [];

    /// <summary>
    /// Gets or sets the target number of metadata voters: an odd number from 1 to 7. Half of them, rounded down, can fail. The default is
    /// 3.
    /// </summary>
    public int Voters { get; set; } = 3;

    /// <summary>Whether the silo's port is dynamic and so does not identify the silo after a restart.</summary>
    internal bool HasAnyPort { get; set; }

    /// <summary>Validates the options and parses the seed silos.</summary>
    /// <exception cref="OrleansConfigurationException">An option is invalid.</exception>
    internal IReadOnlyList<HostPort> Parse()
    {
        if (Voters is < 1 or > 7 || Voters % 2 == 0)
            throw new Orleans.Runtime.OrleansConfigurationException($"{nameof(EmbeddedClusteringOptions)}.{nameof(Voters)} is {Voters}; an odd number from 1 to 7 is expected.");
        return [.. Silos.Select(static silo => HostPort.Parse(silo, ConnectionText.SiloPort) ??
            throw new Orleans.Runtime.OrleansConfigurationException($"{nameof(EmbeddedClusteringOptions)}.{nameof(Silos)} contains '{silo}'; HOST:PORT of a silo's silo port is expected, for example 127.0.0.1:11111."))];
    }
}
