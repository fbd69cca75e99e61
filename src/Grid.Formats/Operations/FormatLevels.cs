namespace Grid.Formats.Operations;

/// <summary>The format levels of a cluster. A level names the formats that its silos may send and store. It never decreases.</summary>
/// <remarks>This version serves at <see cref="Required"/> and above. It still reads what was stored at earlier levels.</remarks>
internal static class FormatLevels
{
    /// <summary>The level of data that version 0.1.0 has stored, which records none.</summary>
    public const int Initial = 1;

    /// <summary>The level of versions 0.4.0 to 0.8.0. An upgraded cluster stays at it, so that it can be rolled back.</summary>
    public const int Required = 4;

    /// <summary>The first level whose log can move a string or copy a collection by its key.</summary>
    public const int References = 5;

    /// <summary>The level of a new cluster, and the highest that this version reads.</summary>
    public const int Current = References;
}
