namespace Grid.Replication.Layout;

/// <summary>The memory that one copy of a shard needs, without its log. The default value means that it is unknown.</summary>
/// <param name="Bytes">The size of its entries and indexes.</param>
/// <param name="NonEvictableBytes">The part that eviction cannot free. Only this part can stop the writes of a silo.</param>
internal readonly record struct CopySize(long Bytes, long NonEvictableBytes)
{
    /// <summary>The share of a silo's capacity that planned work may fill with non-evictable data. The rest is left for writes.</summary>
    public const double MaxFill = 0.97;
}
