using Grid.Formats.Buffers;
using Grid.Storage;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>Computes the digests of one group of hash ranges. A range's digest is the sum of its entries' fingerprints.</summary>
internal sealed class RangeDigests(DeltaHasher hasher) : IRangeSink
{
    /// <summary>Limits a step. A group averages at most 512 entries, unless its keys were chosen to collide.</summary>
    private const int MaxGroupEntries = 16_384;

    private readonly ulong[] _digests = new ulong[HashRanges.GroupRanges];
    private HashRanges _ranges;
    private long _first;
    private NewerEntries? _newer;

    /// <summary>The number of entries in the last group.</summary>
    public int Entries { get; private set; }

    /// <summary>Returns the digests of the group that starts at <paramref name="first"/>. They are valid until the next call.</summary>
    /// <param name="keyspace">The keyspace, or null if the copy does not have it.</param>
    /// <param name="ranges">The division of the hash space.</param>
    /// <param name="first">The group's first range.</param>
    /// <param name="newer">Selects entries to write along the way, or null for none.</param>
    /// <exception cref="DeltaException">The group has too many entries.</exception>
    public Span<ulong> Compute(SnapshotKeyspace? keyspace, HashRanges ranges, long first, NewerEntries? newer = null)
    {
        _ranges = ranges;
        _first = first;
        _newer = newer;
        Entries = 0;
        Span<ulong> digests = _digests.AsSpan(0, ranges.GroupAt(first));
        digests.Clear();
        ranges.Visit(keyspace, first, digests.Length, this);
        return digests;
    }

    void IRangeSink.OnEntry(ulong hash, ReadOnlySpan<byte> key, in EntryView entry)
    {
        if (++Entries > MaxGroupEntries)
            throw new DeltaException("the hashes of the keys are too unevenly distributed", isMismatch: false);
        _digests[_ranges.RangeOf(hash) - _first] += hasher.FingerprintOf(key, entry);
        if (_newer is { } newer && entry.Version > newer.Than)
            DeltaEntry.Write(newer.Buffer, key, entry, newer.MaxInlineBytes);
    }
}

/// <summary>Selects the entries with a version above <paramref name="Than"/> for an answer.</summary>
internal readonly record struct NewerEntries(ulong Than, PooledBuffer Buffer, int MaxInlineBytes);

/// <summary>Adapts a delegate to <see cref="IRangeSink"/>, for ranges that are read rarely.</summary>
internal sealed class RangeVisitor(RangeVisitor.Visit visit) : IRangeSink
{
    public delegate void Visit(ReadOnlySpan<byte> key, in EntryView entry);

    public static void Read(SnapshotKeyspace? keyspace, HashRanges ranges, long range, Visit visit) =>
        ranges.Visit(keyspace, range, count: 1, new RangeVisitor(visit));

    void IRangeSink.OnEntry(ulong hash, ReadOnlySpan<byte> key, in EntryView entry) => visit(key, entry);
}
