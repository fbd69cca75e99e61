namespace Grid.Formats.Vcs;

/// <summary>
/// The codec of a VCS payload (envelope byte 4). The values are part of the wire format. A higher value compresses better.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VcsCodec : byte
{
    /// <summary>An LZ4 frame: fast.</summary>
    Lz4 = 1,

    /// <summary>A Zstandard frame: smaller by a third to a half, for slow links and files.</summary>
    Zstd = 2,
}
