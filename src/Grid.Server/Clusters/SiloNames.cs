using System.Globalization;
using System.Text.RegularExpressions;
using Grid.Admin;
using Grid.Client.Contracts.Operator;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Clusters;

/// <summary>Converts between silo addresses and the silo and shard names that users enter.</summary>
internal static partial class SiloNames
{
    /// <summary>Resolves a silo name or address to its full address, including the generation.</summary>
    /// <exception cref="CommandException">No silo or more than one silo matches.</exception>
    public static string Find(ClusterStatus status, string silo)
    {
        SiloStatus[] found = [.. status.Silos.Where(known => Matches(known, silo))];
        return found.Length == 1 ? found[0].Address : throw new CommandException(
            ExitCode.Usage,
            $"there is {(found.Length == 0 ? "no silo" : "more than one silo")} '{silo}'. The silos are: {string.Join(", ", status.Silos.Select(known => $"{known.Name} ({Endpoint(known.Address)})"))}.");
    }

    /// <summary>Returns whether a name or address belongs to any silo of the cluster.</summary>
    public static bool IsKnown(ClusterStatus status, string silo) => status.Silos.Any(known => Matches(known, silo));

    /// <summary>Returns the name of a silo, or its endpoint if it is no longer in the cluster.</summary>
    public static string Of(ClusterStatus status, string address) => status.Silos.FirstOrDefault(silo => silo.Address == address)?.Name ?? Endpoint(address);

    /// <inheritdoc cref="SiloAddressText.Endpoint"/>
    public static string Endpoint(string address) => SiloAddressText.Endpoint(address);

    /// <summary>Replaces each full silo address in a text, and any copy ID that follows it, with the silo's name.</summary>
    public static string InText(string text, Func<string, string> nameOf) => Addresses().Replace(text, match => nameOf(match.Groups[1].Value));

    /// <summary>Parses a shard number.</summary>
    /// <exception cref="CommandException">The shard does not exist.</exception>
    public static int Shard(ClusterStatus status, string shard) =>
        int.TryParse(shard, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number < status.Shards.Count
            ? number
            : throw new CommandException(ExitCode.Usage, $"'{shard}' is not a shard; expected 0 to {status.Shards.Count - 1}.");

    private static bool Matches(SiloStatus known, string silo) =>
        known.Name == silo || known.Address == silo || Endpoint(known.Address) == silo || known.Address.Split('@')[0] == silo;

    [GeneratedRegex(@"([^\s,;\[\]()]+:[0-9]+@[0-9]+)(/[0-9a-f]{8})?")]
    private static partial Regex Addresses();
}
