using Grid.Formats.Vcs;

namespace Grid.Formats.Lz4;

/// <summary>
/// The options for LZ4 frames that Grid writes. Blocks are always linked and at most 64 KiB, and the header never includes the content
/// size. Immutable.
/// </summary>
/// <param name="BlockChecksum">Whether each block is followed by its xxHash32.</param>
/// <param name="ContentChecksum">Whether the frame ends with the xxHash32 of all its content.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record Lz4FrameSettings(bool BlockChecksum, bool ContentChecksum)
{
    /// <summary>The settings for snapshots: both checksums.</summary>
    public static Lz4FrameSettings Snapshot { get; } = new(BlockChecksum: true, ContentChecksum: true);

    /// <summary>The settings for command streams. The frame never ends, so only blocks have checksums.</summary>
    public static Lz4FrameSettings Commands { get; } = new(BlockChecksum: true, ContentChecksum: false);

    /// <summary>The settings when checksums are disabled. Only the header has a checksum.</summary>
    public static Lz4FrameSettings WithoutChecksums { get; } = new(BlockChecksum: false, ContentChecksum: false);

    /// <summary>Returns the settings for a stream kind.</summary>
    public static Lz4FrameSettings For(VcsStreamKind kind, bool checksums = true) =>
        !checksums ? WithoutChecksums : kind == VcsStreamKind.Snapshot ? Snapshot : Commands;
}
