using System.Globalization;
using System.Net;
using Grid.Client.Hosting;

namespace Grid.Server.Configuration;

/// <summary>Parses endpoints entered by users.</summary>
internal static class Endpoints
{
    /// <summary>Parses HOST:PORT. Returns null if the text is malformed or the host cannot be resolved.</summary>
    public static IPEndPoint? Parse(string text) => ParseAll(text).FirstOrDefault();

    /// <summary>Like <see cref="Parse"/>, but returns all addresses of the host.</summary>
    public static IPEndPoint[] ParseAll(string text)
    {
        int colon = text.LastIndexOf(':');
        if (colon < 1 || !int.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out int port) || port is < 1 or > 65535)
            return [];
        string host = text[..colon].Trim('[', ']');
        return [.. HostNames.ResolveAll(host).Select(address => OwnHostName.OfListener(host, new IPEndPoint(address, port))).Distinct()];
    }
}
