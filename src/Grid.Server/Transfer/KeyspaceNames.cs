using System.Globalization;
using Grid.Silo.Cuts;

namespace Grid.Server.Transfer;

/// <summary>
/// Maps RDB database numbers to keyspaces: 0 to <c>default</c> and N to <c>dbN</c>, unless the user or the file specifies a name.
/// </summary>
internal static class KeyspaceNames
{
    /// <inheritdoc cref="RdbExport.KeyspaceField"/>
    public static ReadOnlySpan<byte> Field => RdbExport.KeyspaceField;

    /// <summary>Returns the default keyspace name for a database.</summary>
    public static string Of(int database) => DatabaseNumbers.DefaultKeyspaceOf(database);

    /// <summary>Parses a <c>--map</c> value of the form <c>NUMBER=KEYSPACE</c>.</summary>
    public static bool TryParse(string text, out int database, out string keyspace)
    {
        int equals = text.IndexOf('=');
        keyspace = text[(equals + 1)..];
        return int.TryParse(text.AsSpan(0, Math.Max(equals, 0)), NumberStyles.None, CultureInfo.InvariantCulture, out database) && keyspace.Length > 0;
    }
}
