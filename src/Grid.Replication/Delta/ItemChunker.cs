using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Replication.Comparison;

namespace Grid.Replication.Delta;

/// <summary>Consecutive items of an entry.</summary>
/// <param name="Items">The number of items.</param>
/// <param name="Hash">48 bits of the hash of the items in their order.</param>
internal readonly record struct ItemChunk(int Items, ulong Hash)
{
    public const int HashBytes = 6;

    public static ItemChunk Read(ref SpanReader reader) =>
        new(reader.ReadVarInt(), reader.ReadUInt32() | ((ulong)reader.ReadByte() << 32) | ((ulong)reader.ReadByte() << 40));

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteVarInt(Items);
        buffer.WriteUInt32((uint)Hash);
        buffer.WriteByte((byte)(Hash >> 32));
        buffer.WriteByte((byte)(Hash >> 40));
    }
}

/// <summary>
/// Cuts items into chunks, in steps. The items' hashes decide where a chunk ends, so an insertion or a removal changes only the chunks
/// around it.
/// </summary>
/// <param name="hasher">The hash functions.</param>
/// <param name="itemsPerChunk">The average size of a chunk, a power of two.</param>
/// <param name="rank">The rank of the first item.</param>
/// <param name="count">The number of items.</param>
internal sealed class ItemChunker(EntryHasher hasher, int itemsPerChunk, long rank, long count)
{
    /// <summary>The largest average size of a chunk.</summary>
    public const int MaxItemsPerChunk = 256;

    /// <summary>Ends a chunk at this multiple of the average size, because equal items may never end it.</summary>
    private const int MaxStretch = 8;

    private const int StepItems = 1024;
    private const int StepBytes = 256 << 10;

    private readonly long _end = rank + count;
    private long _rank = rank;
    private int _openItems;
    private ulong _openHash;
    private ulong _openDigest;

    /// <summary>The completed chunks.</summary>
    public List<ItemChunk> Chunks { get; } = [];

    /// <summary>A sum over the items of <see cref="Chunks"/> and their ranks. It does not depend on where the chunks end.</summary>
    public ulong Digest { get; private set; }

    public bool IsDone => _rank == _end;

    public void Step(in EntryItems items)
    {
        for (int done = 0, bytes = 0; !IsDone && done < StepItems && bytes < StepBytes; done++)
        {
            Item item = items.At(_rank);
            ulong hash = hasher.HashOf(item);
            bytes += item.Key.Length + item.Value.Length;
            _openDigest += EntryHasher.Mix(hash + (ulong)_rank++);
            _openHash = EntryHasher.Mix(_openHash + hash);
            if (++_openItems < MaxStretch * itemsPerChunk && (hash & (uint)(itemsPerChunk - 1)) != 0 && !IsDone)
                continue;
            Chunks.Add(new ItemChunk(_openItems, _openHash >> (64 - (8 * ItemChunk.HashBytes))));
            Digest += _openDigest;
            (_openItems, _openHash, _openDigest) = (0, 0, 0);
        }
    }
}
