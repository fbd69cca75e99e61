using System.Net;
using Grid.Client;
using Grid.Client.Hosting;
using Grid.Consensus;

namespace Grid.Silo.Hosting;

/// <summary>The settings that <see cref="GridProfile.Production"/> requires and cannot choose itself, for every way of hosting a silo.</summary>
internal sealed record ProductionRequirements
{
    private const int RequiredSeeds = 3;

    public required GridOptions Grid { get; init; }

    public required GridSecurityOptions Security { get; init; }

    /// <summary>The seed silos, or null if the silos do not store the cluster metadata by quorum.</summary>
    public required IReadOnlyList<HostPort>? Seeds { get; init; }

    /// <summary>The setting that lists the seeds in this kind of host.</summary>
    public required string SeedsKey { get; init; }

    /// <summary>The silo's advertised address, or null if it is unknown.</summary>
    public required IPAddress? Address { get; init; }

    /// <summary>Whether one silo keeps the cluster metadata in its memory.</summary>
    public bool UsesDevelopmentClustering { get; init; }

    /// <summary>Whether the silo takes any free port.</summary>
    public bool HasAnyPort { get; init; }

    /// <summary>Resolves the host name of a seed.</summary>
    public Func<string, IPAddress?> Resolve { get; init; } = HostNames.Resolve;

    /// <summary>Returns one message that lists everything missing, or null if the silo may start.</summary>
    public string? Check()
    {
        if (Grid.Profile != GridProfile.Production)
            return null;
        string list = string.Concat(FindMissing().Select(static missing => $"{Environment.NewLine}    - {missing}"));
        return list.Length == 0
            ? null
            : $"Grid:Profile is Production, which requires the following settings ('grid init' writes a complete set):{list}";
    }

    private IEnumerable<string> FindMissing()
    {
        if (Grid.HoldsData && string.IsNullOrWhiteSpace(Grid.DataDirectory))
            yield return "A data directory: set Grid:DataDirectory, for example to /var/lib/grid.";
        if (Grid.HoldsData && HasAnyPort)
            yield return "A fixed Silo:SiloPort: with 0, a restarted silo does not find its data.";
        if (UsesDevelopmentClustering)
            yield return "A metadata store that survives the loss of a silo: use embedded clustering instead of development clustering.";
        if (CheckSeeds() is { } seeds)
            yield return seeds;
        if (CheckAddress() is { } address)
            yield return address;
        if (!Security.HasCertificate && !Security.AllowInsecure)
            yield return "Encryption: set Security:Certificate, or set Security:AllowInsecure to true if the network is trusted.";
    }

    /// <summary>Counts entries, because a name resolves to fewer addresses during an outage, when silos must still start.</summary>
    private string? CheckSeeds()
    {
        if (Seeds is null || Grid.Replicas == 0 || RegisterSettings.FindServiceName(Seeds) is not null)
            return null;
        int required = Math.Min(RequiredSeeds, Grid.Replicas + 1);
        int listed = Seeds.Select(static seed => seed.ToString()).Distinct(StringComparer.OrdinalIgnoreCase).Count();
        return listed >= required
            ? null
            : $"A seed list that survives the loss of a silo: list at least {required} different silos in {SeedsKey}, for example " +
                $"host1:11111,host2:11111,host3:11111, or one DNS name for all of them. It has {listed}.";
    }

    /// <summary>A silo keeps the address 127.0.1.1 of its machine's name while it can't resolve or route to any other seed.</summary>
    private string? CheckAddress()
    {
        if (Seeds is null || Address is null || !IPAddress.IsLoopback(Address))
            return null;
        string? remote = Seeds.Select(static seed => seed.Host)
            .FirstOrDefault(host => Resolve(host) is { } at ? !IPAddress.IsLoopback(at) : Address.Equals(OwnHostName.DebianAlias));
        return remote is null
            ? null
            : $"An address that {remote} can reach: this silo's is {Address}. Set Silo:Address to this machine's network address, or " +
                $"check that {remote} resolves and has a route.";
    }
}
