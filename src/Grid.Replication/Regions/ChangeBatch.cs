namespace Grid.Replication.Regions;

/// <summary>What one shard of the follower applies in one mutation.</summary>
internal sealed class ShardPart(int shard)
{
    public int Shard => shard;

    /// <summary>Lists of <see cref="Formats.Mutations.NamedChange"/> records, in order.</summary>
    public List<ReadOnlyMemory<byte>> Changes { get; } = [];

    /// <summary>The size of <see cref="Changes"/>.</summary>
    public long Bytes { get; set; }

    /// <summary>The keyspace to clear before the position is stored. Such a part has no changes and is alone in its group.</summary>
    public string? Cleared { get; set; }

    /// <summary>The position after the part.</summary>
    public SourcePosition Position { get; set; } = null!;
}

/// <summary>Collects parts, and joins those that share a transaction into groups.</summary>
internal sealed class ChangeBatch
{
    private readonly Dictionary<int, (ShardPart Part, List<ShardPart> Group)> _byShard = [];

    public long Bytes { get; private set; }

    /// <summary>The groups. Each must be applied atomically, and they are independent of each other.</summary>
    public List<List<ShardPart>> Groups { get; } = [];

    public ShardPart? Find(int shard) => _byShard.GetValueOrDefault(shard).Part;

    public ShardPart PartOf(int shard)
    {
        if (Find(shard) is { } known)
            return known;
        ShardPart part = new(shard);
        Groups.Add([part]);
        _byShard[shard] = (part, Groups[^1]);
        return part;
    }

    public void Add(int shard, ReadOnlyMemory<byte> changes)
    {
        if (changes.IsEmpty)
            return;
        ShardPart part = PartOf(shard);
        part.Changes.Add(changes);
        (part.Bytes, Bytes) = (part.Bytes + changes.Length, Bytes + changes.Length);
    }

    /// <summary>Puts the parts of two shards into one group.</summary>
    public void Join(int shard, int other)
    {
        (List<ShardPart> kept, List<ShardPart> merged) = (_byShard[PartOf(shard).Shard].Group, _byShard[PartOf(other).Shard].Group);
        if (kept == merged)
            return;
        kept.AddRange(merged);
        Groups.Remove(merged);
        foreach (ShardPart part in merged)
            _byShard[part.Shard] = (part, kept);
    }
}
