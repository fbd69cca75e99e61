namespace Grid.Formats.Commands;

/// <summary>Names the entry that holds the cluster's function libraries, in the format of FUNCTION DUMP.</summary>
internal static class FunctionEntry
{
    public const string Keyspace = "grid.functions";

    /// <summary>The limit on the code of all libraries.</summary>
    public const int MaxBytes = 8 << 20;

    public static ReadOnlySpan<byte> Key => "libraries"u8;
}
