using System.Buffers.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Node.FullSync;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Storage;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Rebalancing;

/// <summary>Produces, sends and loads a small snapshot in memory, so that the code is compiled before a real one needs it.</summary>
internal static class SnapshotRehearsal
{
    /// <summary>Enough to fill several chunks and index segments, and pages of every size.</summary>
    public const int Entries = 4096;

    private const int ValueBytes = 100;
    private const int ChunkBytes = 128 << 10;

    /// <summary>The number of chunks that the default number of concurrent snapshots holds.</summary>
    private const int BuffersInFlight = 12;

    private static readonly TimeSpan StallTime = TimeSpan.FromHours(1);

    /// <summary>Runs the rehearsal and returns its pages to the pool.</summary>
    /// <returns>The number of entries loaded.</returns>
    public static async Task<long> RunAsync(PagePool pages, TimeProvider time)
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
        CohortSender cohort = SenderTo(load, time);
        await foreach (PooledBuffer chunk in producer.ProduceAsync(CancellationToken.None))
            await cohort.SendAsync(chunk, CancellationToken.None);
        await cohort.EndAsync(producer.Entries, CancellationToken.None);
        load.Complete(producer.Entries);
        return load.Entries;
    }

    /// <summary>
    /// Puts the buffers of a sync into the pool. They are on the large object heap, so allocating them causes a full garbage collection.
    /// </summary>
    public static void PoolBuffers()
    {
        // The sizes of a receive segment, of a slice or an LZ4 window, and of a default chunk.
        int[] sizes = [128 << 10, 256 << 10, 512 << 10];
        PooledBuffer[] buffers = [.. sizes.SelectMany(static size => Enumerable.Repeat(size, BuffersInFlight)).Select(PooledBuffer.Rent)];
        foreach (PooledBuffer buffer in buffers)
        {
            buffer.GetSpan().Clear();
            buffer.Release();
        }
    }

    /// <summary>Returns a sender whose only member makes it wait for each piece, as a real one does.</summary>
    private static CohortSender SenderTo(SnapshotLoad load, TimeProvider time)
    {
        SyncMember member = new(default, item => Deliver(item, load), static async _ => await Task.Yield(), static () => ChunkBytes);
        SyncRateLimiter unlimited = new(new GridSettings(Options.Create(new GridOptions())), time);
        SnapshotItems items = new(load.SnapshotId, epoch: 1);
        return new CohortSender([member], items, unlimited, StallTime, static (_, _) => Task.CompletedTask, time);
    }

    private static Task Deliver(PooledBuffer item, SnapshotLoad load)
    {
        if (LinkItem.Read(item.Span, out ReadOnlySpan<byte> payload).Kind == LinkItemKind.SnapshotChunk)
            load.Feed(payload);
        item.Release();
        return Task.CompletedTask;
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
