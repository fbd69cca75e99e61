namespace Grid.Formats.Operations;

/// <summary>The format levels of a cluster. A level names the formats that its silos may send and store. It never decreases.</summary>
internal static class FormatLevels
{
    /// <summary>The formats of version 0.1.0, which reports no level.</summary>
    public const int Initial = 1;

    /// <summary>Adds commands, collections and single-shard keyspaces.</summary>
    public const int Commands = 2;

    /// <summary>Adds the formats and requests of version 0.3.0, such as changes to part of a string and renames of constant size.</summary>
    public const int Extended = 3;

    /// <summary>Adds the formats and requests of version 0.4.0.</summary>
    public const int Fourth = 4;

    /// <summary>The highest level that this version supports.</summary>
    public const int Supported = Fourth;

    /// <summary>Returns the first version that supports a level above <see cref="Initial"/>.</summary>
    public static string FirstVersionOf(int level) => level switch
    {
        <= Commands => "0.2.0",
        Extended => "0.3.0",
        _ => "0.4.0",
    };
}
