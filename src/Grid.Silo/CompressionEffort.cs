namespace Grid.Silo;

/// <summary>Specifies how much of the replication traffic is compressed.</summary>
public enum CompressionEffort
{
    /// <summary>Compresses, except while the data is incompressible or the link is clearly faster than compression.</summary>
    Adaptive = 0,

    /// <summary>Tries to compress every block, which minimizes traffic.</summary>
    Full = 1,
}
