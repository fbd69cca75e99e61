namespace Grid.Formats.Rdb;

/// <summary>The options of an <see cref="RdbReader"/>. Immutable.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RdbReaderOptions
{
    /// <summary>Keys up to 64 KiB, values and AUX fields up to 64 MiB, checksum verified.</summary>
    public static RdbReaderOptions Default { get; } = new();

    /// <summary>The longest key, in bytes, 1 or more. Default: 64 KiB.</summary>
    public int KeyBytesMax { get; init; } = 64 << 10;

    /// <summary>The longest string value or AUX field, in bytes, 1 to 1 GiB. Skipped values have no limit. Default: 64 MiB.</summary>
    public int ValueBytesMax { get; init; } = 64 << 20;

    /// <summary>Whether a nonzero checksum at the end of the file is verified. Default: true.</summary>
    public bool VerifyChecksum { get; init; } = true;

    /// <summary>
    /// Whether an oversized string key or value is skipped and reported to <see cref="IRdbHandler.OnTooLong"/> instead of causing
    /// <see cref="RdbError.TooLarge"/>. Default: false.
    /// </summary>
    public bool PassOverTooLong { get; init; }

    /// <summary>
    /// Whether a file with a newer version is read up to its first unknown type instead of causing <see cref="RdbError.Unsupported"/>. The
    /// string format is the same in all versions. Default: false.
    /// </summary>
    public bool AllowNewerVersions { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(KeyBytesMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(ValueBytesMax, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(KeyBytesMax, 1 << 30);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(ValueBytesMax, 1 << 30);
    }
}
