namespace Grid.Formats.Vcs;

/// <summary>The result of <see cref="VcsFrameReader.Read"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VcsReadStatus
{
    /// <summary>All input was consumed, and more is needed.</summary>
    NeedInput,

    /// <summary>Some bytes were produced; there may be more, with or without further input.</summary>
    Produced,

    /// <summary>The frame is closed. Any remaining input was not consumed.</summary>
    FrameEnd,
}

/// <summary>The detected encoding of a payload.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VcsEncoding
{
    /// <summary>Too few bytes have been read to detect the encoding.</summary>
    Unknown,

    /// <summary>The payload is uncompressed and has no envelope.</summary>
    Plaintext,

    /// <summary>Envelope and LZ4 frame.</summary>
    Lz4,

    /// <summary>Envelope and Zstandard frame.</summary>
    Zstd,
}
