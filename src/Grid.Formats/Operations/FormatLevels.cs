namespace Grid.Formats.Operations;

/// <summary>The format levels of a cluster. A level names the formats that its silos may send and store. It never decreases.</summary>
/// <remarks>This version serves only at <see cref="Current"/>. It still reads what was stored at the earlier levels.</remarks>
internal static class FormatLevels
{
    /// <summary>The formats of version 0.1.0, which reports no level.</summary>
    public const int Initial = 1;

    /// <summary>The formats of version 0.4.0 and later.</summary>
    public const int Current = 4;
}
