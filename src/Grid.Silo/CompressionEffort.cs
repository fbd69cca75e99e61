namespace Grid.Silo;

/// <summary>Specifies how much of an LZ4 snapshot is compressed.</summary>
public enum CompressionEffort
{
    /// <summary>Compresses on every link, but only samples the blocks while the data is incompressible.</summary>
    Adaptive = 0,

    /// <summary>Tries to compress every block, which minimizes traffic.</summary>
    Full = 1,
}
