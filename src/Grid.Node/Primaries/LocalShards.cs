namespace Grid.Node.Primaries;

/// <summary>The hosts of this silo's primaries, by shard.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class LocalShards
{
    private readonly Lock _lock = new();
    private ShardHost?[] _hosts = new ShardHost?[64];

    /// <summary>Returns the host of a shard's primary, or null if the primary is not on this silo.</summary>
    public ShardHost? Find(int shard)
    {
        ShardHost?[] hosts = Volatile.Read(ref _hosts);
        return (uint)shard < (uint)hosts.Length ? Volatile.Read(ref hosts[shard]) : null;
    }

    /// <summary>Returns the shards whose primaries are on this silo.</summary>
    public int[] Shards()
    {
        ShardHost?[] hosts = Volatile.Read(ref _hosts);
        return [.. Enumerable.Range(0, hosts.Length).Where(shard => hosts[shard] is not null)];
    }

    /// <summary>Registers a host whose primary has started.</summary>
    public void Add(ShardHost host)
    {
        int shard = host.Copy.Shard;
        lock (_lock)
        {
            ShardHost?[] hosts = _hosts;
            if (shard >= hosts.Length)
                Array.Resize(ref hosts, Math.Max(shard + 1, hosts.Length * 2));
            Volatile.Write(ref hosts[shard], host);
            Volatile.Write(ref _hosts, hosts);
        }
    }

    /// <summary>Unregisters a host, unless another one has replaced it.</summary>
    public void Remove(ShardHost host)
    {
        lock (_lock)
        {
            if (Find(host.Copy.Shard) == host)
                Volatile.Write(ref _hosts[host.Copy.Shard], null);
        }
    }
}
