namespace Grid.Formats.Lz4;

/// <summary>Specifies which blocks of an LZ4 frame are compressed. Any decoder reads the frame, regardless of the effort.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum Lz4Effort
{
    /// <summary>Compresses blocks, but pauses while the content is incompressible.</summary>
    Normal = 0,

    /// <summary>Tries to compress every block.</summary>
    Full = 1,

    /// <summary>Stores every block uncompressed.</summary>
    None = 2,
}
