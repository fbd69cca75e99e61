using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Silo.Snapshots;
using Grid.Storage;

namespace Grid.Silo.Rebalancing;

/// <summary>Produces and loads a small snapshot in memory, so that the code is compiled before a real one needs it.</summary>
internal static class SnapshotRehearsal
{
    /// <summary>Enough to fill several chunks and index segments, and pages of every size.</summary>
    public const int Entries = 4096;

    private const int ValueBytes = 100;
    private const int ChunkBytes = 128 << 10;

    /// <summary>Runs the rehearsal without waiting for anything, and returns its pages to the pool.</summary>
    /// <returns>The number of entries loaded.</returns>
    public static async Task<long> RunAsync(PagePool pages)
    {
        using ShardCopy source = new(0, new CopyName("", Guid.Empty), pages), target = new(0, source.Name, pages);
        Fill(source.Store.GetOrCreate(0, "rehearsal"));
        SyncAnnouncement announcement = new(SnapshotId: 1, BaseOffset: Entries, Compressed: true, Guid.Empty, [new EpochStart(1, 1)]);
        using ShardSnapshot scan = source.Store.BeginSnapshot(EntryVersion.Pack(1, Entries));
        SnapshotPlan plan = new(
            announcement, BaseEpoch: 1, source.Sessions.Freeze(), scan, [], SyncTransport.Diskless, Checksums: true,
            CodecReason.EveryMemberDecodes);
        using SnapshotProducer producer = new(plan, source.Shard, ChunkBytes, static step => Task.FromResult(step()));
        using SnapshotLoad load = new(target, announcement, new ReplicaOptions());
        SnapshotItems items = new(announcement.SnapshotId, epoch: 1);
        await foreach (PooledBuffer chunk in producer.ProduceAsync(CancellationToken.None))
        {
            LinkItem.Read(items.Piece(chunk).Span, out ReadOnlySpan<byte> payload);
            load.Feed(payload);
            chunk.Release();
        }

        load.Complete(producer.Entries);
        return load.Entries;
    }

    private static void Fill(Keyspace keyspace)
    {
        Span<byte> value = stackalloc byte[ValueBytes];
        ReadOnlySpan<byte> key = value[..sizeof(long)];
        for (long offset = 1; offset <= Entries; offset++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(value, offset);
            keyspace.Set(key, KeyHash.Compute(key), value, expiryMs: 0, EntryVersion.Pack(1, offset));
        }
    }
}
