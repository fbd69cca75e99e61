using System.Net;
using System.Runtime.CompilerServices;
using Grid.Client.Keyspaces;
using Grid.Resp.Sessions;

namespace Grid.Silo.Features;

/// <summary>Validates the settings of the RESP port that are not numbers.</summary>
internal static class RespSettingRules
{
    /// <summary>Returns one sentence for each invalid setting.</summary>
    public static IEnumerable<string> Check(GridOptions options)
    {
        if (!IPAddress.TryParse(options.RespAddress, out _))
            yield return $"Grid:RespAddress is '{options.RespAddress}'; an IP address is expected, such as 127.0.0.1 or 0.0.0.0.";
        if (options.RespPort == 0 && (options.RespClusterPort != 0 || options.RespSentinelPort != 0))
            yield return "Grid:RespClusterPort and Grid:RespSentinelPort require Grid:RespPort; set it too, such as to 6379.";
        if (options.RespEndpoints.CountBy(static port => port.Endpoint.Port).Any(static uses => uses.Value > 1))
            yield return "Grid:RespPort, Grid:RespClusterPort and Grid:RespSentinelPort must differ.";
        if (options.RespEndpoints.Any(port => port.Endpoint.Port + options.RespAdvertisedPortOffset is < 1 or > IPEndPoint.MaxPort))
            yield return $"Grid:RespAdvertisedPortOffset is {options.RespAdvertisedPortOffset}, which gives a port outside 1 to 65535.";
        if (options.RespAdvertisedHost.Length > 0 && Uri.CheckHostName(options.RespAdvertisedHost) == UriHostNameType.Unknown)
            yield return $"Grid:RespAdvertisedHost is '{options.RespAdvertisedHost}'; a host name or an IP address without a port is expected.";
        if (options.RespSentinelName.Length == 0 || options.RespSentinelName.AsSpan().ContainsAnyExceptInRange('!', '~'))
            yield return $"Grid:RespSentinelName is '{options.RespSentinelName}'; ASCII characters without spaces are expected, such as mymaster.";
        if (ProblemOf(options.RespKeyspaces) is { } problem)
            yield return $"Grid:RespDatabases is '{options.RespDatabases}'; {problem}";
        if (options is { RespPersistedWrites: true, HoldsData: true, DataDirectory.Length: 0 })
            yield return "Grid:RespPersistedWrites is true, but Grid:DataDirectory is empty; set a data directory on every silo.";
        if (options.RespKeyspaceEvents.Length > 0 && !AreEventClasses(options.RespKeyspaceEvents))
            yield return $"Grid:RespKeyspaceEvents is '{options.RespKeyspaceEvents}'; only the letters KEAg$lshztxedn are supported.";
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static bool AreEventClasses(string letters) => EventClasses.Parse(letters) is not null;

    private static string? ProblemOf(string[] keyspaces)
    {
        if (keyspaces.Length == 0)
            return "a list such as 0=cache,1=sessions is expected, with each number from 0 to 255 at most once.";
        if (keyspaces.CountBy(static name => name).FirstOrDefault(static uses => uses.Value > 1).Key is { } shared)
            return $"two databases would use the keyspace '{shared}'.";
        try
        {
            Array.ForEach(keyspaces, Checks.KeyspaceName);
            return null;
        }
        catch (ArgumentException)
        {
            return "a keyspace name must have 1 to 128 ASCII letters, digits and . _ - : and begin with a letter, a digit or _.";
        }
    }
}
