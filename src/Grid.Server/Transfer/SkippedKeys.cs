using Grid.Server.Formatting;

namespace Grid.Server.Transfer;

/// <summary>Lists the keys that an import skips, one per line: the keyspace, the reason and the key, separated by tabs.</summary>
internal sealed class SkippedKeys(TextWriter output)
{
    public const string Expired = "expired";
    public const string EmptyKey = "empty-key";
    public const string TooLong = "too-long";

    /// <summary>The key is imported, but the expiry of its single set members is not.</summary>
    public const string FieldExpiry = "field-expiry";

    /// <summary>Lists a key.</summary>
    /// <param name="keyspace">The keyspace that the key would have been imported into.</param>
    /// <param name="reason">One of this class's constants, the name of a Redis type, or <c>command:NAME</c>.</param>
    /// <param name="key">The key, or the beginning of a key that is too long.</param>
    public void Add(string keyspace, string reason, ReadOnlySpan<byte> key) => output.WriteLine($"{keyspace}\t{reason}\t{EntryText.Line(key)}");
}
