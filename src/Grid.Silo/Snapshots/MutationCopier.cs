using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Snapshots;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>Copies a part of a log to a mutation file. It takes each slice under the copy's lock, and compresses it outside.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class MutationCopier(MutationFileHead head, long lastOffset, SnapshotCodec codec) : IDisposable
{
    private const int SliceBytes = 256 << 10;

    private readonly MutationFileWriter _writer = new(codec);
    private readonly PooledBuffer _slice = PooledBuffer.Rent(SliceBytes);
    private int _sliceCount;

    /// <summary>The position of the last mutation that was taken, or the one after which the file starts.</summary>
    public LogPosition Position { get; private set; } = head.After;

    public bool IsAtEnd => Position.Offset >= lastOffset;

    /// <summary>The number of mutations that were written.</summary>
    public long Count => _writer.Count;

    /// <summary>The mutations that were taken last.</summary>
    public ReadOnlySpan<byte> Slice => _slice.Span;

    /// <summary>Takes the next slice, which the log must hold. Returns false at the end, at the limit, or while it is loading.</summary>
    public bool TryTake(MutationLog log, long maxBytes = SliceBytes)
    {
        MutationCursor cursor = new(log, Position.Version, lastOffset, (int)Math.Min(SliceBytes, maxBytes));
        if (!cursor.TryReadSlice(out LogSlice slice))
            return false;
        _slice.Truncate(0);
        _slice.Write(slice.Bytes);
        _sliceCount = slice.Count;
        Position = LogPosition.Of(cursor.Version);
        return true;
    }

    /// <summary>Appends the slice that was taken, after the file's header if it is the first.</summary>
    public void Write(PooledBuffer file)
    {
        if (Count == 0)
            _writer.Begin(head, file);
        _writer.Write(Position.Epoch, _sliceCount, Slice, file);
    }

    /// <summary>Ends the file, unless nothing was written.</summary>
    public void End(PooledBuffer file)
    {
        if (Count > 0)
            _writer.End(file);
    }

    public void Dispose()
    {
        _writer.Dispose();
        _slice.Release();
    }
}
