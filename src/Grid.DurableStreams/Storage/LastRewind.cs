using System.Buffers.Binary;
using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>The ID of the last log entry with which a consumer of a partition has rewound. Thread-safe.</summary>
/// <remarks>
/// A new activation does not know whether its predecessor has rewound, and the owner delivers from the old position until it has read that
/// entry. All subscriptions share the ID, so it needs no expiry. It is a sorted set's only member, so that a late write cannot lower it.
/// </remarks>
internal sealed class LastRewind(IKeyspace keyspace, string tag, PartitionStore partition)
{
    private readonly GridSortedSet<byte[]> _ids = keyspace.GetSortedSet<byte[]>($"{tag}:rewound");

    public async Task RaiseAsync(StreamEntryId entry)
    {
        GridBatch batch = partition.StartDrainingBatch();
        batch.Add(_ids, ids => ids.AddAsync(Encode(entry), score: 0));
        batch.Add(_ids, static ids => ids.RemoveByRankAsync(0, -2));
        await batch.ExecuteAsync().ConfigureAwait(false);
    }

    /// <summary>Returns the entry that a sender has yet to read, or the default value if it has read all rewinds.</summary>
    /// <param name="readThrough">The last entry that the sender has read.</param>
    public async Task<StreamEntryId> FindUnreadAsync(StreamEntryId readThrough)
    {
        StreamEntryId entry = await _ids.RangeByRankAsync(start: -1).ConfigureAwait(false) is [var last] ? Decode(last.Member) : default;

        // A restore that keeps this key can replace the log with a shorter one.
        return entry > readThrough && entry <= await partition.ReadLastIdAsync().ConfigureAwait(false) ? entry : default;
    }

    private static byte[] Encode(StreamEntryId entry)
    {
        byte[] bytes = new byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, new UInt128(entry.Milliseconds, entry.Sequence));
        return bytes;
    }

    private static StreamEntryId Decode(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadUInt64BigEndian(bytes), BinaryPrimitives.ReadUInt64BigEndian(bytes[sizeof(ulong)..]));
}
