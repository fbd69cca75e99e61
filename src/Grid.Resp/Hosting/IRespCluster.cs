namespace Grid.Resp.Hosting;

/// <summary>The silos that serve Redis clients, and calls between them. Implementations are thread-safe.</summary>
internal interface IRespCluster
{
    /// <summary>The silos as this one last saw them.</summary>
    Topology Topology { get; }

    /// <summary>Whether a silo is left out of requests for now, although its connections may still be open.</summary>
    bool HasSuspendedSilos { get; }

    /// <summary>Returns this silo's share of the data.</summary>
    SiloUsage GetUsage();

    /// <summary>Sends a request to the port of every other silo.</summary>
    /// <returns>The replies. One is null if its silo is still a member but didn't respond within the timeout.</returns>
    Task<(string Silo, byte[]? Reply)[]> AskOthersAsync(byte[] request, TimeSpan timeout);

    /// <summary>Sends a request to the port of another silo.</summary>
    /// <returns>The reply, or null if the silo is unreachable or didn't respond within the timeout.</returns>
    Task<byte[]?> AskOneAsync(string silo, byte[] request, TimeSpan timeout);
}

/// <summary>The memory of a silo's copies, and what has happened to the keys of the databases at its primaries.</summary>
/// <param name="UsedBytes">The memory that counts toward the limit.</param>
/// <param name="LimitBytes">The limit, or 0 if there is none.</param>
/// <param name="DataBytes">The size of the databases' keys and values, without replicas.</param>
/// <param name="Hits">The reads that found a key.</param>
/// <param name="Misses">The reads that found none.</param>
/// <param name="Expired">The keys that have expired.</param>
/// <param name="Evicted">The keys that were evicted.</param>
internal readonly record struct SiloUsage(long UsedBytes, long LimitBytes, long DataBytes, long Hits, long Misses, long Expired, long Evicted)
{
    /// <summary>The number of the databases' keys, without replicas.</summary>
    public long Keys { get; init; }

    /// <summary>The keyspaces of the databases that have no entry in any copy on this silo, or null if that is unknown.</summary>
    public IReadOnlyList<string>? EmptyDatabases { get; init; }

    /// <summary>The number of silos that can have copies, including those without a Redis port.</summary>
    public int ClusterSilos { get; init; }
}
