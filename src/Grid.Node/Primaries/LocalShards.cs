using Grid.Node.Copies;

namespace Grid.Node.Primaries;

/// <summary>The hosts of this silo's primaries, by shard.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LocalShards
{
    private readonly ShardMap<ShardHost> _hosts = new();

    /// <summary>A number that increases whenever a primary is added or removed.</summary>
    public long Changes => _hosts.Changes;

    /// <summary>Returns the host of a shard's primary, or null if the primary is not on this silo.</summary>
    public ShardHost? Find(int shard) => _hosts.Find(shard);

    /// <summary>Returns the shards whose primaries are on this silo. Do not modify the array.</summary>
    public int[] Shards() => _hosts.Shards;

    /// <summary>Registers a host whose primary has started.</summary>
    public void Add(ShardHost host) => _hosts.Set(host.Copy.Shard, host);

    /// <summary>Unregisters a host, unless another one has replaced it.</summary>
    public void Remove(ShardHost host) => _hosts.Remove(host.Copy.Shard, host);
}
