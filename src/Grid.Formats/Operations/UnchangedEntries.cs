using System.Globalization;

namespace Grid.Formats.Operations;

/// <summary>Identifies the entries of a closed keyspace that a restore has not replaced, which clients can still read.</summary>
/// <remarks>The keyspace takes no other writes, so all such reads return its state at the start of the restore.</remarks>
/// <param name="lastVersions">Each shard's last version before the restore's first write, or none if the restore may not write yet.</param>
internal sealed class UnchangedEntries(ulong[] lastVersions)
{
    private const string KeyspacePrefix = "readable:";
    private const string VersionsOption = "last-versions";

    /// <summary>Returns the options of a new link whose given keyspaces stay readable.</summary>
    public static Dictionary<string, string> CreateOptions(IEnumerable<string> keyspaces) =>
        keyspaces.ToDictionary(static name => KeyspacePrefix + name, static _ => "");

    /// <summary>Returns the options for a later run. It cannot make a keyspace readable, which may have been cleared.</summary>
    public static Dictionary<string, string> Restrict(Dictionary<string, string> options, IEnumerable<string> keyspaces) => options
        .IntersectBy(CreateOptions(keyspaces).Keys.Append(VersionsOption), static option => option.Key)
        .ToDictionary();

    /// <summary>Adds the shards' last versions, unless an earlier run has done that.</summary>
    public static Dictionary<string, string> WithVersions(Dictionary<string, string> options, IEnumerable<ulong> versions) =>
        options.ContainsKey(VersionsOption) ? options : new(options) { [VersionsOption] = string.Join(',', versions) };

    /// <summary>Reads a link's options, and returns null if the keyspace is not readable.</summary>
    public static UnchangedEntries? Of(Dictionary<string, string> options, string keyspace)
    {
        if (!options.ContainsKey(KeyspacePrefix + keyspace))
            return null;
        string[] versions = options.GetValueOrDefault(VersionsOption)?.Split(',') ?? [];
        return new UnchangedEntries(Array.ConvertAll(versions, static text => ulong.Parse(text, CultureInfo.InvariantCulture)));
    }

    /// <summary>Returns whether an entry is older than the restore. An absent key has version 0.</summary>
    public bool Contains(int shard, ulong version) => lastVersions.Length == 0 || version <= lastVersions[shard];
}
