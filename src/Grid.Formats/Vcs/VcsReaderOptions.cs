namespace Grid.Formats.Vcs;

/// <summary>The options of a <see cref="VcsFrameReader"/>. Immutable.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record VcsReaderOptions
{
    /// <summary>Plain payloads allowed, checksums verified, no output limit.</summary>
    public static VcsReaderOptions Default { get; } = new();

    /// <summary>
    /// The maximum decoded size, 0 or more. A larger payload causes <see cref="VcsError.OutputLimit"/>. Default: no limit.
    /// </summary>
    public long OutputBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// Whether block and content checksums are verified, if present. The header checksum and frame structure are always verified. Default:
    /// true.
    /// </summary>
    public bool VerifyChecksums { get; init; } = true;

    /// <summary>Whether a payload without envelope passes through; otherwise it is <see cref="VcsError.Incompatible"/>. Default: true.</summary>
    public bool AllowPlaintext { get; init; } = true;
}
