using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Grid.Client.Hosting;

/// <summary>Finds the address that other machines mean by this machine's name.</summary>
/// <remarks>
/// The resolver doesn't return it reliably. Debian maps the name to 127.0.1.1, other systems map it to 127.0.0.1, and .NET appends the
/// addresses of all network interfaces.
/// </remarks>
internal static class OwnHostName
{
    public static readonly IPAddress DebianAlias = new([127, 0, 1, 1]);

    /// <summary>Returns whether a host is this machine's name, and has resolved to a loopback address.</summary>
    public static bool IsLoopbackAlias(string host, IPAddress resolved)
    {
        if (!IPAddress.IsLoopback(resolved) || IPAddress.TryParse(host, out _))
            return false;
        string label = host.Split('.')[0];
        return resolved.Equals(DebianAlias) || (AreSame(label, Dns.GetHostName().Split('.')[0]) && !AreSame(label, "localhost"));
    }

    /// <summary>Resolves a silo's host. A loopback alias becomes the local address that routes to a seed on another machine, if any.</summary>
    public static IPAddress? ResolveAmong(string host, IEnumerable<HostPort> seeds)
    {
        IPAddress? resolved = HostNames.Resolve(host);
        if (resolved is null || !IsLoopbackAlias(host, resolved))
            return resolved;
        foreach (HostPort seed in seeds)
        {
            if (HostNames.Resolve(seed.Host) is { } other && !IPAddress.IsLoopback(other) && Towards(new(other, seed.Port)) is { } local)
                return local;
        }

        return resolved;
    }

    /// <summary>Returns the addresses of a seed as the other machines resolve them.</summary>
    /// <param name="host">The seed's host.</param>
    /// <param name="resolved">Its addresses on this machine.</param>
    /// <param name="own">The address of the silo that asks.</param>
    public static IPAddress[] OfSeed(string host, IPAddress[] resolved, IPAddress own) => resolved switch
    {
        [var first, ..] when IsLoopbackAlias(host, first) => [IPAddress.IsLoopback(own) ? first : own],
        [_, _, ..] when AreSame(host, Dns.GetHostName()) && resolved.Contains(own) => [own],
        _ => resolved,
    };

    /// <summary>Returns the endpoint for a client. A loopback alias becomes the address at which this machine listens on the port.</summary>
    public static IPEndPoint OfListener(string host, IPEndPoint resolved)
    {
        if (!IsLoopbackAlias(host, resolved.Address))
            return resolved;
        try
        {
            IPEndPoint[] listeners = IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners();
            return listeners.Contains(resolved) ? resolved : Array.Find(listeners, IsOnNetwork) ?? resolved;
        }
        catch (NetworkInformationException)
        {
            // A sandbox can hide the list of sockets.
            return resolved;
        }

        bool IsOnNetwork(IPEndPoint listener) => listener.Port == resolved.Port
            && !IPAddress.IsLoopback(listener.Address)
            && !listener.Address.Equals(IPAddress.Any)
            && !listener.Address.Equals(IPAddress.IPv6Any);
    }

    /// <summary>Returns the local address that routes to an endpoint, or null. Connecting a UDP socket sends nothing.</summary>
    public static IPAddress? Towards(IPEndPoint other)
    {
        try
        {
            using Socket route = new(other.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            route.Connect(other);
            return ((IPEndPoint)route.LocalEndPoint!).Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    private static bool AreSame(string name, string other) => name.Equals(other, StringComparison.OrdinalIgnoreCase);
}
