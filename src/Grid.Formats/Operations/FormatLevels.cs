namespace Grid.Formats.Operations;

/// <summary>The format levels of a cluster. A level names the formats that its silos may send and store. It never decreases.</summary>
/// <remarks>This version serves only at <see cref="Current"/>. It still reads what was stored at the earlier levels.</remarks>
internal static class FormatLevels
{
    /// <summary>The level of data that version 0.1.0 has stored, which records none.</summary>
    public const int Initial = 1;

    /// <summary>The level of data that version 0.4.0 or later has stored.</summary>
    public const int Current = 4;
}
