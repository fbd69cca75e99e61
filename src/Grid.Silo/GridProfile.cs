namespace Grid.Silo;

/// <summary>Specifies the purpose of a cluster, which selects the defaults of other settings.</summary>
public enum GridProfile
{
    /// <summary>The defaults for development.</summary>
    None = 0,

    /// <summary>
    /// Keeps three copies, requires two for a write, limits memory and waits for three silos at the first start. The silo starts only with a
    /// data directory, three seed silos, one DNS name or an external metadata store, and a certificate or
    /// <c>Security:AllowInsecure</c>.
    /// </summary>
    Production = 1,

    /// <summary>
    /// Limits memory and evicts the least recently used entries at the limit. Keeps two copies, accepts writes with one, and replaces a
    /// lost copy without delay. Without a data directory, it recovers by itself from the crash of several silos.
    /// </summary>
    Cache = 2,
}
