using System.Globalization;
using System.Net;
using Grid.Client;
using Grid.Server.Configuration;
using Grid.Silo.Hosting;

namespace Grid.Server.Serving;

/// <summary>Checks that the silo's ports are available, and suggests the flags for free ones.</summary>
internal static class SiloPorts
{
    /// <summary>The number of ports above an occupied port to search for a free one.</summary>
    private const int NearPortsMax = 100;

    /// <summary>Checks all ports and reports every conflict in one error.</summary>
    /// <exception cref="CommandException">A port is in use, or the address does not belong to this machine.</exception>
    public static void Check(ServerSettings settings)
    {
        (string Key, string Option, IPEndPoint Endpoint)[] ports =
        [
            ("Silo:SiloPort", "--silo-port", new IPEndPoint(settings.Address, settings.Silo.SiloPort)),
            ("Silo:GatewayPort", "--gateway-port", new IPEndPoint(settings.Address, settings.Silo.GatewayPort)),
            .. settings.Silo.HttpPort == 0 ? [] : new[] { ("Silo:HttpPort", "--http-port", new IPEndPoint(settings.HttpAddress, settings.Silo.HttpPort)) },
            .. settings.Grid.RespEndpoints.Select(static resp =>
                (resp.Setting, resp.Setting == "Grid:RespPort" ? "--resp-port" : $"--{resp.Setting}", resp.Endpoint)),
        ];
        (string Key, string Option, IPEndPoint Endpoint)[] taken = [.. ports.Where(static port => !IsFree(port.Key, port.Endpoint))];
        if (taken.Length == 0)
            return;
        HashSet<int> used = [.. ports.Select(static port => port.Endpoint.Port)];
        string others = string.Join(' ', taken.Select(port => string.Create(CultureInfo.InvariantCulture, $"{port.Option} {FreeNear(port.Key, port.Endpoint, used)}")));
        throw new CommandException(
            ExitCode.Failed,
            $"{Name(taken[0])} is in use by another " +
                $"process{(taken.Length == 1 ? "" : $", and so is {string.Join(", ", taken.Skip(1).Select(Name))}")}. A silo may already " +
                $"be running; check with 'grid status'. Stop that process, or start this silo with {others}.");
    }

    private static string Name((string Key, string Option, IPEndPoint Endpoint) port) => string.Create(CultureInfo.InvariantCulture, $"port {port.Endpoint.Port} of {port.Endpoint.Address} ({port.Key})");

    private static int FreeNear(string key, IPEndPoint taken, HashSet<int> used)
    {
        int[] near = [.. Enumerable.Range(taken.Port + 1, NearPortsMax).Where(static port => port <= IPEndPoint.MaxPort)];
        int free = near.FirstOrDefault(port => !used.Contains(port) && IsFree(key, new IPEndPoint(taken.Address, port)), taken.Port + 1);
        used.Add(free);
        return free;
    }

    private static bool IsFree(string key, IPEndPoint endpoint)
    {
        try
        {
            return PortProbe.FindConflict(key, endpoint) is null;
        }
        catch (GridException unusable)
        {
            throw new CommandException(ExitCode.Usage, unusable.Message, unusable);
        }
    }
}
