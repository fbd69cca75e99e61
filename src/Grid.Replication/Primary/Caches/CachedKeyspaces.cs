using Grid.Formats.Operations;

namespace Grid.Replication.Primary.Caches;

/// <summary>What a primary knows about one keyspace that clients cache.</summary>
internal sealed class CachedKeyspace(string name, long seed)
{
    public string Name => name;

    /// <inheritdoc cref="CacheLease.SeedOf"/>
    public long Seed => seed;

    /// <summary>The bits of the holders that may have its keys.</summary>
    public UInt128 Holders { get; set; }

    /// <summary>The reads that the holders have reported as answered from their caches.</summary>
    public long Hits { get; set; }

    /// <summary>The reads that the holders have reported as sent to a silo.</summary>
    public long Misses { get; set; }
}

/// <summary>The keyspaces of a shard that clients may cache now. The setting limits their number.</summary>
internal sealed class CachedKeyspaces(PrimaryTerm term, long seed)
{
    private readonly Dictionary<string, CachedKeyspace> _used = new(StringComparer.Ordinal);
    private KeyspaceRouting _routing = term.Routing();
    private PrimaryOptions _options = term.Options;

    /// <summary>The seed of the term.</summary>
    public long Seed => seed;

    /// <summary>Returns whether a keyspace has the setting, and every change to its keys is a mutation of this shard.</summary>
    public bool IsOpen(string name) => term.Options.LeasedCaches?.Contains(name) is true
        && term.Routing() is var routing && routing.AllowsDirectReads(name) && routing.FindBacked(name) is null;

    public CachedKeyspace? Find(string name) => _used.GetValueOrDefault(name);

    /// <summary>Returns the state of an open keyspace, or null if it is not open.</summary>
    public CachedKeyspace? Open(string name)
    {
        if (!IsOpen(name))
            return null;
        if (!_used.TryGetValue(name, out CachedKeyspace? keyspace))
            _used.Add(name, keyspace = new CachedKeyspace(name, CacheLease.SeedOf(name, seed)));
        return keyspace;
    }

    /// <summary>Forgets the keyspaces that are no longer open, and returns the holders that must drop their keys (rule C7).</summary>
    public UInt128 TakeHoldersOfClosed()
    {
        KeyspaceRouting routing = term.Routing();
        if (routing == _routing && ReferenceEquals(term.Options, _options))
            return 0;
        UInt128 holders = 0;
        foreach (CachedKeyspace keyspace in _used.Values)
        {
            if (IsOpen(keyspace.Name) && !routing.HasChangedSince(_routing.Version, keyspace.Name))
                continue;
            holders |= keyspace.Holders;
            _used.Remove(keyspace.Name);
        }

        _routing = routing;
        _options = term.Options;
        return holders;
    }

    public void RemoveHolder(UInt128 bit)
    {
        foreach (CachedKeyspace keyspace in _used.Values)
            keyspace.Holders &= ~bit;
    }
}
