namespace Grid.Silo;

/// <summary>Specifies how replication payloads are compressed.</summary>
public enum ReplicationCompression
{
    /// <summary>No compression.</summary>
    None = 0,

    /// <summary>Uses LZ4 in VCS frames, if every receiver can decode them.</summary>
    Lz4 = 1,

    /// <summary>
    /// Uses Zstandard in VCS frames if every receiver can decode them, and otherwise the same as <see cref="Lz4"/>. Intended for slow links:
    /// payloads are a third to a half smaller, at about three times the CPU time.
    /// </summary>
    Zstd = 2,
}
