using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Replication.Copies;
using Grid.Replication.Disk;
using Grid.Replication.Primary;
using Grid.Storage;

namespace Grid.Core.Tests.Disk.Simulated;

/// <summary>Writes checkpoints as the silo does, but synchronously.</summary>
internal static class Bases
{
    /// <summary>Encodes a copy's applied state as a payload, in pieces.</summary>
    public static List<byte[]> Encode(ShardCopy copy, bool packed)
    {
        PooledBuffer raw = PooledBuffer.Rent(4096);
        SnapshotWriter writer = new(raw);
        LogPosition at = new(copy.History.EpochAt(copy.Applied), copy.Applied);
        writer.Begin(new SnapshotMetadata { Shard = copy.Shard, Lineage = copy.Lineage.ToString("N"), BasePosition = at, History = [.. copy.History.Starts.Where(start => start.FirstOffset <= at.Offset)] });
        foreach (byte[] part in copy.Sessions.Pack())
            writer.WriteExtra(SnapshotPlan.SessionsField, part);
        using (ShardSnapshot scan = copy.Store.BeginSnapshot(copy.Store.LastVersion))
        {
            while (scan.Next(new Sink(writer), int.MaxValue, int.MaxValue))
            {
            }
        }

        writer.End();
        return Cut(raw, packed);
    }

    /// <summary>Encodes the output of a <see cref="SnapshotWriter"/> as a payload, in pieces, and releases its buffer.</summary>
    public static List<byte[]> Cut(PooledBuffer raw, bool packed)
    {
        using SnapshotPayloadEncoder encoder = new(packed ? SnapshotCodec.Lz4 : SnapshotCodec.None, chunkBytes: SnapshotPayloadEncoder.ChunkBytesMin);
        encoder.Write(raw.Span);
        encoder.Finish();
        raw.Release();
        List<byte[]> pieces = [];
        while (encoder.TryTakeChunk(out PooledBuffer? chunk))
        {
            pieces.Add(chunk.Span.ToArray());
            chunk.Release();
        }

        return pieces;
    }

    /// <summary>Writes a checkpoint of a copy's applied state.</summary>
    public static BaseFile Write(IDiskFolder folder, ShardCopy copy, long tag, bool packed) => Write(folder, copy, tag, packed, Encode(copy, packed));

    /// <summary>Writes the given pieces as a checkpoint of a copy.</summary>
    public static BaseFile Write(IDiskFolder folder, ShardCopy copy, long tag, bool packed, List<byte[]> pieces)
    {
        using BaseWriter writer = new(folder, new BaseFile(copy.Shard, copy.Name.CopyId, copy.Applied, tag, packed, 0));
        foreach (byte[] piece in pieces)
            writer.Append(piece);
        return writer.Complete();
    }

    private sealed class Sink(SnapshotWriter writer) : ISnapshotSink
    {
        public void OnKeyspace(int id, string name) => writer.BeginKeyspace(id, name);

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version) => writer.WriteEntry(key, value, expiryUnixMs, version);
    }
}
