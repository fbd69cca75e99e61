using System.Globalization;

namespace Grid.Client.Contracts;

/// <summary>
/// Keys of the form <c>NAME/SILO</c> for grains that belong to one incarnation of a silo. A replica grain manages the copy on its silo; it
/// never moves and ends with the silo.
/// </summary>
internal static class SiloBoundKey
{
    /// <summary>Returns the key of a grain on <paramref name="silo"/>.</summary>
    public static string For(string name, string silo) => $"{name}/{silo}";

    /// <summary>Returns the key of a shard's replica on <paramref name="silo"/>.</summary>
    public static string ForReplica(int shard, string silo) => For(shard.ToString(CultureInfo.InvariantCulture), silo);

    /// <summary>Returns a unique key for a reader of <paramref name="shard"/> on <paramref name="silo"/>.</summary>
    public static string ForReader(string what, int shard, string silo) =>
        For(string.Create(CultureInfo.InvariantCulture, $"{what}-{Guid.NewGuid():N}-{shard}"), silo);

    /// <summary>Parses a key.</summary>
    /// <exception cref="ArgumentException">The key does not contain a silo address.</exception>
    public static (string Name, SiloAddress Silo) Parse(string key)
    {
        int slash = key.LastIndexOf('/');
        if (slash < 1)
            throw new ArgumentException($"'{key}' is not the key of a silo-bound grain: NAME/SILO is expected.", nameof(key));
        try
        {
            return (key[..slash], SiloAddress.FromParsableString(key[(slash + 1)..]));
        }
        catch (FormatException malformed)
        {
            throw new ArgumentException($"'{key}' does not name a silo: {malformed.Message}", nameof(key), malformed);
        }
    }

    /// <summary>Returns the shard in a replica's key.</summary>
    public static int ShardOf(string key) => int.Parse(Parse(key).Name, CultureInfo.InvariantCulture);
}
