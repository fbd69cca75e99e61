using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;
using Grid.Formats.Lz4;
using Grid.Formats.Rdb;
using Grid.Formats.Vcs;

namespace Grid.Formats.Snapshots;

/// <summary>
/// The second stage of writing a snapshot. It adds the checksum to the output of <see cref="SnapshotWriter"/>, optionally compresses it,
/// and splits it into chunks.
/// </summary>
/// <remarks>
/// A plain payload ends with the RDB CRC-64. The CRC is zero if checksums are disabled, and in a VCS frame, which has its own checksums.
/// Only pooled chunks are allocated. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotPayloadEncoder : IDisposable
{
    /// <summary>The minimum chunk size. It fits a whole block and leaves space for a header within a power of two.</summary>
    public const int ChunkBytesMin = (128 << 10) - (1 << 10);

    private readonly ChunkSink _sink;
    private readonly VcsFrameWriter? _frame;
    private readonly bool _checksums;
    private ulong _crc;
    private long _plainBytes;
    private bool _finished;

    /// <summary>Creates an encoder for one snapshot.</summary>
    /// <param name="codec">The compression codec.</param>
    /// <param name="checksums">Whether to write checksums.</param>
    /// <param name="chunkBytes">The maximum payload per chunk, at least <see cref="ChunkBytesMin"/>. Pooling works best if this plus the
    /// header space is a power of two.</param>
    /// <param name="headRoom">The number of bytes to reserve for a header at the start of each chunk.</param>
    public SnapshotPayloadEncoder(SnapshotCodec codec, bool checksums = true, int chunkBytes = 256 << 10, int headRoom = 0)
        : this(codec, checksums, chunkBytes, headRoom, contentChecksum: true)
    {
    }

    /// <summary>Creates an encoder whose LZ4 frame can omit the checksum of the whole content, and keep those of its blocks.</summary>
    internal SnapshotPayloadEncoder(SnapshotCodec codec, bool checksums, int chunkBytes, int headRoom, bool contentChecksum)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(chunkBytes, ChunkBytesMin);
        ArgumentOutOfRangeException.ThrowIfNegative(headRoom);
        _sink = new ChunkSink(chunkBytes, headRoom);
        _checksums = checksums;
        if (codec == SnapshotCodec.Zstd)
            _frame = new VcsFrameWriter(_sink, VcsStreamKind.Snapshot, VcsCodec.Zstd, checksums);
        else if (codec != SnapshotCodec.None)
            _frame = new VcsFrameWriter(_sink, VcsStreamKind.Snapshot, new Lz4FrameSettings(checksums, checksums && contentChecksum));
    }

    /// <summary>The number of bytes of the RDB file so far; after <see cref="Finish"/> its length.</summary>
    public long RawBytes => _frame?.RawBytes ?? _plainBytes;

    /// <summary>The number of bytes in chunks so far; after <see cref="Finish"/> the payload's length.</summary>
    public long WireBytes => _frame?.WireBytes ?? _plainBytes;

    /// <summary>The effort for the following LZ4 blocks. It can change at any time, and has no effect on other codecs.</summary>
    public Lz4Effort Effort { get; set; }

    /// <summary>Writes the next bytes of the RDB file.</summary>
    /// <exception cref="InvalidOperationException">The payload is finished.</exception>
    public void Write(ReadOnlySpan<byte> raw)
    {
        if (_finished)
            throw new InvalidOperationException("This snapshot payload is finished.");
        if (_frame is not null)
        {
            _frame.Effort = Effort;
            if (Effort == Lz4Effort.None && _frame.Codec == VcsCodec.Lz4)
                WriteStored(_frame, raw);
            else
                _frame.Write(raw);
            return;
        }

        if (_checksums)
            _crc = Crc64Jones.Append(_crc, raw);
        _sink.Write(raw);
        _plainBytes += raw.Length;
    }

    /// <summary>Adds the checksum and closes the payload. Call it after writing the RDB end mark.</summary>
    public void Finish()
    {
        if (_finished)
            return;
        if (_frame is not null)
        {
            ReadOnlySpan<byte> noChecksum = [0, 0, 0, 0, 0, 0, 0, 0];
            _frame.Write(noChecksum);
            _frame.Finish();
        }
        else
        {
            RdbWriter.WriteChecksum(_sink, _crc);
            _plainBytes += RdbFormat.ChecksumBytes;
        }

        _finished = true;
        _sink.EndChunk();
    }

    /// <summary>Returns the next chunk, if one is full or the payload is finished. The caller must release it.</summary>
    public bool TryTakeChunk([NotNullWhen(true)] out PooledBuffer? chunk) => _sink.TryTake(out chunk);

    /// <summary>Releases the encoder's buffers and any remaining chunks.</summary>
    public void Dispose()
    {
        _frame?.Dispose();
        _sink.Dispose();
    }

    /// <summary>Sizes the blocks so that they fill each chunk.</summary>
    private void WriteStored(VcsFrameWriter frame, ReadOnlySpan<byte> raw)
    {
        for (int length; raw.Length > 0; raw = raw[length..])
        {
            if (_sink.FreeBytes <= VcsFrameWriter.GroupOverheadBytes)
                _sink.EndChunk();
            length = Math.Min(raw.Length, Math.Min(_sink.FreeBytes - VcsFrameWriter.GroupOverheadBytes, VcsFrameWriter.MaxGroupBytes));
            frame.Write(raw[..length]);
        }
    }
}
