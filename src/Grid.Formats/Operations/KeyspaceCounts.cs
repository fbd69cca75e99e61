using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Operations;

/// <summary>The statistics of a keyspace in one shard, or their sum over several shards.</summary>
/// <param name="Entries">The number of entries, including expired entries that have not been removed yet.</param>
/// <param name="KeyBytes">Bytes of their keys.</param>
/// <param name="ValueBytes">Bytes of their values.</param>
/// <param name="MemoryBytes">All memory held for the keyspace at the primary, in bytes.</param>
/// <param name="WithExpiry">Entries that have an expiry.</param>
/// <param name="Hits">The number of reads that found an entry since the copy was created.</param>
/// <param name="Misses">The number of reads that found no entry.</param>
/// <param name="Expired">Entries removed because they had expired.</param>
public readonly record struct KeyspaceCounts(
    long Entries, long KeyBytes, long ValueBytes, long MemoryBytes, long WithExpiry, long Hits, long Misses, long Expired)
{
    /// <summary>The serialized size: eight 64-bit numbers in parameter order.</summary>
    public const int Length = 64;

    /// <summary>Adds two shards' statistics.</summary>
    public static KeyspaceCounts operator +(KeyspaceCounts a, KeyspaceCounts b) => new(
        a.Entries + b.Entries,
        a.KeyBytes + b.KeyBytes,
        a.ValueBytes + b.ValueBytes,
        a.MemoryBytes + b.MemoryBytes,
        a.WithExpiry + b.WithExpiry,
        a.Hits + b.Hits,
        a.Misses + b.Misses,
        a.Expired + b.Expired);

    /// <summary>Adds two shards' statistics.</summary>
    public static KeyspaceCounts Add(KeyspaceCounts left, KeyspaceCounts right) => left + right;

    /// <summary>Appends the serialized statistics.</summary>
    public void Write(PooledBuffer buffer)
    {
        Write(buffer.GetSpan(Length));
        buffer.Advance(Length);
    }

    /// <summary>Writes the serialized statistics to at least <see cref="Length"/> bytes.</summary>
    internal void Write(Span<byte> packed)
    {
        ReadOnlySpan<long> numbers = [Entries, KeyBytes, ValueBytes, MemoryBytes, WithExpiry, Hits, Misses, Expired];
        for (int i = 0; i < numbers.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(packed[(i * sizeof(long))..], numbers[i]);
    }

    /// <summary>Reads serialized statistics.</summary>
    /// <exception cref="MalformedException">The input is too short.</exception>
    public static KeyspaceCounts Read(ReadOnlySpan<byte> packed)
    {
        SpanReader r = new(packed);
        return new(r.ReadInt64(), r.ReadInt64(), r.ReadInt64(), r.ReadInt64(), r.ReadInt64(), r.ReadInt64(), r.ReadInt64(), r.ReadInt64());
    }
}
