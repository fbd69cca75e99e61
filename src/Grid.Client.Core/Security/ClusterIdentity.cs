using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Grid.Client.Security;

/// <summary>The description of its cluster that a silo sends in a handshake. A part is empty if the silo does not know it.</summary>
/// <remarks>The format is a list of <c>key=value</c> words. Readers ignore other words.</remarks>
internal sealed record ClusterIdentity
{
    private const int MaxNameLength = 128;

    /// <summary>The identity that a silo without Grid reports.</summary>
    public static ClusterIdentity Unknown { get; } = new();

    /// <summary>The result of <see cref="Encode"/> for the configured cluster ID.</summary>
    public string ClusterId { get; init; } = "";

    /// <summary>The result of <see cref="Encode"/> for the configured name of the installation.</summary>
    public string Installation { get; init; } = "";

    /// <summary>The random ID that the cluster got at bootstrap. It survives a move or a loss of the metadata.</summary>
    public string Bootstrap { get; init; } = "";

    /// <summary>The random ID of the embedded metadata store, which a starting silo knows before <see cref="Bootstrap"/>.</summary>
    public string Store { get; init; } = "";

    /// <summary>A lower limit for the time since the cluster's last full stop.</summary>
    public long AgeMs { get; init; }

    /// <summary>Whether any part can distinguish this cluster from another one with the same cluster ID.</summary>
    public bool IsKnown => Installation.Length + Bootstrap.Length + Store.Length > 0;

    /// <summary>Converts a configured name to one word of limited length.</summary>
    public static string Encode(string name) => Uri.EscapeDataString(name) is { Length: <= MaxNameLength } word
        ? word
        : Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    /// <summary>Returns whether two values of a part are both known, and different.</summary>
    public static bool Differ(string one, string other) => one.Length > 0 && other.Length > 0 && one != other;

    /// <summary>Reads the result of <see cref="Format"/>. Accepts any text.</summary>
    public static ClusterIdentity Parse(string text)
    {
        string[] words = text.Split(' ');
        return new ClusterIdentity
        {
            ClusterId = Find("cluster="),
            Installation = Find("installation="),
            Bootstrap = Find("bootstrap="),
            Store = Find("store="),
            AgeMs = long.TryParse(Find("age="), NumberStyles.None, CultureInfo.InvariantCulture, out long ageMs) ? ageMs : 0,
        };

        string Find(string key) => Array.Find(words, word => word.StartsWith(key, StringComparison.Ordinal))?[key.Length..] ?? "";
    }

    /// <summary>Returns the text for a handshake.</summary>
    public string Format() => string.Create(
        CultureInfo.InvariantCulture, $"cluster={ClusterId} installation={Installation} bootstrap={Bootstrap} store={Store} age={AgeMs}");

    /// <summary>Returns whether two silos certainly belong to different clusters.</summary>
    /// <remarks>The name takes precedence, because an installation on copies of another's disks has that cluster's IDs.</remarks>
    public bool ConflictsWith(ClusterIdentity other)
    {
        if (Differ(Installation, other.Installation))
            return true;
        bool sharesId = (Bootstrap.Length > 0 && Bootstrap == other.Bootstrap) || (Store.Length > 0 && Store == other.Store);
        return !sharesId && (Differ(Bootstrap, other.Bootstrap) || Differ(Store, other.Store));
    }

    /// <summary>Fills in the IDs that this silo does not know yet from an earlier report of the same cluster.</summary>
    public ClusterIdentity CompleteFrom(ClusterIdentity earlier) => this with
    {
        Bootstrap = Bootstrap.Length > 0 ? Bootstrap : earlier.Bootstrap,
        Store = Store.Length > 0 ? Store : earlier.Store,
    };

    /// <summary>Returns a description for messages.</summary>
    public override string ToString()
    {
        string id = Bootstrap.Length > 0 ? Bootstrap : Store;
        string cluster = id.Length > 0 ? $"cluster {id}" : "a new cluster";
        return Installation.Length > 0 ? $"{cluster} of installation '{Installation}'" : cluster;
    }
}
