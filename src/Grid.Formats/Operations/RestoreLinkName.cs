namespace Grid.Formats.Operations;

/// <summary>The names of the links through which backups are restored. A name that an operator chooses cannot contain a slash.</summary>
internal static class RestoreLinkName
{
    public const string Prefix = "restore/";

    public static bool Matches(string link) => link.StartsWith(Prefix, StringComparison.Ordinal);

    public static bool Matches(ReadOnlySpan<byte> link) => link.StartsWith("restore/"u8);
}
