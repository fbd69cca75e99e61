using System.Net;
using Grid.Client.Hosting;

namespace Grid.Consensus;

/// <summary>The result of one lookup of a silo's seeds.</summary>
/// <param name="Others">The addresses of the seeds other than this silo.</param>
/// <param name="IsListed">Whether this silo is a seed.</param>
/// <param name="IsFirst">Whether this silo is the first seed, or one of the addresses of the only name.</param>
/// <param name="Unresolved">The number of names without an address.</param>
/// <param name="Failure">The failure of a lookup as a clause, or null.</param>
internal sealed record SeedAddresses(List<IPEndPoint> Others, bool IsListed, bool IsFirst, int Unresolved, string? Failure)
{
    /// <summary>The number of silos, including this one.</summary>
    public int Silos => 1 + Others.Count + Unresolved;

    /// <summary>The number of seeds.</summary>
    public int Count => IsListed ? Silos : Silos - 1;

    public static async Task<SeedAddresses> ResolveAsync(RegisterSettings settings, HostLookup lookup, CancellationToken cancellation)
    {
        List<(HostPort Silo, IPAddress[] Addresses)> seeds = [];
        string? failure = null;
        foreach (HostPort silo in settings.Silos)
        {
            HostAddresses answer = await lookup.ResolveAsync(silo.Host, cancellation).ConfigureAwait(false);
            seeds.Add((silo, answer.Addresses));
            if (answer.Failure is { } error)
                failure ??= $"the DNS lookup of {silo.Host} failed ({error.Message})";
        }

        // If a seed has exactly this silo's endpoint, the machine's name may denote another silo on this machine.
        IPAddress own = settings.Address.Address;
        bool isExact = seeds.Exists(seed => seed.Silo.Port == settings.Address.Port && seed.Addresses is [var only] && only.Equals(own));
        List<IPEndPoint> all = [];
        bool isFirst = settings.Silos.Count == 0;
        foreach ((HostPort silo, IPAddress[] resolved) in seeds)
        {
            IPAddress[] addresses = isExact ? resolved : OwnHostName.OfSeed(silo.Host, resolved, own);
            bool isOwn = silo.Port == settings.Address.Port && (addresses.Contains(own) || IsNamedLikeThis(silo.Host, addresses));
            if (silo == settings.Silos[0])
                isFirst = isOwn && (addresses.Length <= 1 || settings.ServiceName is not null);
            all.AddRange(addresses.Select(address => new IPEndPoint(address, silo.Port)));
        }

        int unresolved = seeds.Count(static seed => seed.Addresses.Length == 0);
        return new SeedAddresses([.. all.Except([settings.Address])], all.Contains(settings.Address), isFirst, unresolved, failure);
    }

    /// <summary>Matches by machine name, because some platforms publish a host's DNS name only after the host is ready.</summary>
    private static bool IsNamedLikeThis(string host, IPAddress[] addresses) =>
        addresses.Length == 0 && host.Split('.')[0].Equals(Environment.MachineName, StringComparison.OrdinalIgnoreCase);
}
