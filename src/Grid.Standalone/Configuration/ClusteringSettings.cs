using Grid.Silo;

namespace Grid.Server.Configuration;

/// <summary>The store for cluster membership and shard records.</summary>
internal enum ClusteringProvider
{
    /// <summary>Stores the metadata in the first silo's memory. Requires no setup, but nothing survives that silo.</summary>
    Development,

    /// <summary>Stores membership and shard records in Redis.</summary>
    Redis,

    /// <summary>Stores membership and shard records in a PostgreSQL database.</summary>
    PostgreSql,

    /// <summary>Stores membership and shard records on a quorum of voter silos. With three voters, any one may fail.</summary>
    Embedded,

    /// <summary>
    /// Selects <c>Redis</c> or <c>PostgreSql</c> based on <c>Clustering:ConnectionString</c>, or <c>Embedded</c> if that is empty.
    /// </summary>
    Auto,

    /// <summary>Stores membership and shard records in ConfigMaps and Secrets of the pod's namespace, through the API server.</summary>
    Kubernetes,
}

/// <summary>The store to which the cluster metadata will be migrated.</summary>
internal enum NextProvider
{
    /// <summary>No migration.</summary>
    None,

    /// <summary>See <see cref="ClusteringProvider.Redis"/>.</summary>
    Redis,

    /// <summary>See <see cref="ClusteringProvider.PostgreSql"/>.</summary>
    PostgreSql,

    /// <summary>See <see cref="ClusteringProvider.Embedded"/>.</summary>
    Embedded,

    /// <summary>See <see cref="ClusteringProvider.Kubernetes"/>.</summary>
    Kubernetes,
}

/// <summary>Settings for silo discovery and the metadata store (section <c>Clustering</c>).</summary>
internal sealed class ClusteringSettings
{
    public const string Section = "Clustering";

    /// <summary>The configuration key of the current store's connection string.</summary>
    public const string ConnectionKey = $"{Section}:{nameof(ConnectionString)}";

    /// <summary>The store for cluster membership and shard records.</summary>
    [Setting]
    public ClusteringProvider Provider { get; set; } = ClusteringProvider.Embedded;

    /// <summary>
    /// With <c>Development</c>, the first silo's address and silo port (HOST:PORT); empty means this silo. With <c>Embedded</c>, an alias
    /// that overrides <c>Clustering:Silos</c>.
    /// </summary>
    [Setting]
    public string FirstSilo { get; set; } = "";

    /// <summary>
    /// With <c>Embedded</c>, a comma-separated list of seed silos (HOST:PORT of their silo ports). A host name may resolve to several
    /// silos. The first seed bootstraps the cluster after a majority of the seeds report that no cluster exists. If empty, this silo
    /// bootstraps its own cluster; but if <c>Clustering:Provider</c> is also omitted and the silo port is overridden, it first waits up to
    /// 15 s to join the silo at the file's own silo port.
    /// </summary>
    [Setting]
    public string Silos { get; set; } = "";

    /// <summary>
    /// With <c>Embedded</c>, the target number of silos that store the cluster metadata. Must be odd. Half of them, rounded down, may be
    /// unavailable.
    /// </summary>
    [Setting(Least = 1, Most = 7)]
    public int Voters { get; set; } = 3;

    /// <summary>
    /// With <c>Redis</c>, a StackExchange.Redis connection string such as <c>redis:6379,password=...</c>. With <c>PostgreSql</c>, an Npgsql
    /// connection string such as <c>Host=db;Database=grid;Username=grid;Password=...</c>.
    /// </summary>
    [Setting(Secret = true)]
    public string ConnectionString { get; set; } = "";

    /// <summary>
    /// With <c>Kubernetes</c>, the prefix of the names of the ConfigMaps and Secrets. Each cluster in a namespace needs its own.
    /// </summary>
    [Setting]
    public string KubernetesName { get; set; } = "grid";

    /// <summary>
    /// The provider to which <c>grid records move</c> migrates the membership and shard records of the running cluster. <c>Embedded</c>
    /// uses <c>Clustering:Silos</c> and <c>Clustering:Voters</c>.
    /// </summary>
    [Setting]
    public NextProvider Next { get; set; }

    /// <summary>The connection string of the <c>Clustering:Next</c> provider.</summary>
    [Setting(Secret = true)]
    public string NextConnectionString { get; set; } = "";

    /// <summary>The current store, followed by the migration target if one is configured.</summary>
    public IReadOnlyList<StoreChoice> Stores =>
    [
        new StoreChoice(Provider, ConnectionString, ConnectionKey),
        .. Next == NextProvider.None ? [] : new[] { new StoreChoice(Enum.Parse<ClusteringProvider>($"{Next}"), NextConnectionString, $"{Section}:{nameof(NextConnectionString)}") },
    ];
}

/// <summary>A configured metadata store.</summary>
/// <param name="Provider">The provider.</param>
/// <param name="Connection">The connection string.</param>
/// <param name="Key">The configuration key of the connection string.</param>
internal sealed record StoreChoice(ClusteringProvider Provider, string Connection, string Key);
