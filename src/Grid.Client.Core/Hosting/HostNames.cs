using System.Net;
using System.Net.Sockets;

namespace Grid.Client.Hosting;

/// <summary>Resolves host names. Prefers IPv4, because a silo listens on a single address.</summary>
internal static class HostNames
{
    /// <summary>Returns the addresses of a host.</summary>
    /// <exception cref="SocketException">The name cannot be resolved.</exception>
    public static async Task<IPAddress[]> ResolveAsync(string host) => Known(host) is { } known ? [known] : Preferred(await Dns.GetHostAddressesAsync(host).ConfigureAwait(false));

    /// <summary>Returns the addresses of a host in both families, for a client that tries all of them.</summary>
    /// <exception cref="SocketException">The name cannot be resolved.</exception>
    public static Task<IPAddress[]> ResolveBothAsync(string host) => host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        ? Task.FromResult<IPAddress[]>([IPAddress.Loopback, IPAddress.IPv6Loopback])
        : Known(host) is { } known ? Task.FromResult<IPAddress[]>([known]) : Dns.GetHostAddressesAsync(host);

    /// <summary>
    /// Returns a host's first address, or null if it cannot be resolved. Synchronous, for use while the host is being built.
    /// </summary>
    public static IPAddress? Resolve(string host) => ResolveAll(host).FirstOrDefault();

    /// <summary>Like <see cref="Resolve"/>, but returns all addresses.</summary>
    public static IPAddress[] ResolveAll(string host)
    {
        if (Known(host) is { } known)
            return [known];
        if (Uri.CheckHostName(host) != UriHostNameType.Dns)
            return [];
        try
        {
            return Preferred(Dns.GetHostAddresses(host));
        }
        catch (SocketException)
        {
            return [];
        }
    }

    /// <summary>Returns the address of an IP literal or <c>localhost</c>, which needs no DNS lookup.</summary>
    private static IPAddress? Known(string host) =>
        IPAddress.TryParse(host, out IPAddress? address) ? address : host.Equals("localhost", StringComparison.OrdinalIgnoreCase) ? IPAddress.Loopback : null;

    private static IPAddress[] Preferred(IPAddress[] all)
    {
        IPAddress[] old = [.. all.Where(static found => found.AddressFamily == AddressFamily.InterNetwork)];
        return old.Length > 0 ? old : all;
    }
}
