using System.Buffers.Binary;
using System.IO.Hashing;
using Grid.Formats.Buffers;
using Grid.Formats.Vcs;
using Grid.Replication.Time;

namespace Grid.Replication.Links;

/// <summary>
/// Compresses a link's mutations into one VCS frame of kind 2 that lasts as long as the link. Blocks are linked, so earlier data serves as
/// the dictionary, and each item is flushed so that the replica can decode it immediately.
/// </summary>
/// <remarks>
/// While the data is incompressible, the writer stores raw blocks and retries periodically. LZ4 blocks have checksums. Zstandard has one
/// only at the end of a frame, so each Zstandard item ends with four bytes from <see cref="ChecksumOf"/>. Not thread-safe.
/// </remarks>
internal sealed class CommandPacker(bool checksums) : IDisposable
{
    /// <summary>The item size from which compression pays off even without a history.</summary>
    public const int PackFrom = 512;

    /// <summary>With this capacity beyond its mutations, the buffer of a small item does not grow during LZ4 encoding.</summary>
    public const int SlackBytes = 96;

    /// <summary>The size of the checksum after an item's Zstandard blocks.</summary>
    public const int ChecksumBytes = sizeof(uint);

    private VcsFrameWriter? _writer;
    private long _checksumBytes;
    private Idleness _idleness;

    /// <summary>The codec. Set it before the first item.</summary>
    public VcsCodec Codec { get; set; } = VcsCodec.Lz4;

    /// <summary>The mutation bytes written, before compression.</summary>
    public long RawBytes => _writer?.RawBytes ?? 0;

    /// <summary>The size of the frame so far.</summary>
    public long WireBytes => (_writer?.WireBytes ?? 0) + _checksumBytes;

    /// <summary>Whether blocks are being stored without an attempt to compress them.</summary>
    public bool IsBackingOff => _writer?.IsBackingOff ?? false;

    /// <summary>Compresses <paramref name="mutations"/> and appends the output to <paramref name="item"/>.</summary>
    public void Pack(ReadOnlySpan<byte> mutations, PooledBuffer item)
    {
        if (_writer is null)
            _writer = new VcsFrameWriter(item, VcsStreamKind.Commands, Codec, checksums);
        else
            _writer.Redirect(item);
        _writer.Write(mutations);
        _writer.Flush();
        if (Codec != VcsCodec.Zstd)
            return;
        BinaryPrimitives.WriteUInt32LittleEndian(item.GetSpan(ChecksumBytes), ChecksumOf(mutations));
        item.Advance(ChecksumBytes);
        _checksumBytes += ChecksumBytes;
    }

    /// <summary>Releases the dictionary of an idle stream. Call this periodically.</summary>
    public void ShrinkIfIdle(long nowMs)
    {
        if (_idleness.IsIdle(RawBytes, nowMs))
            _writer?.Shrink();
    }

    /// <summary>Returns the low 32 bits of the XxHash3 of an item's mutations.</summary>
    public static uint ChecksumOf(ReadOnlySpan<byte> mutations) => (uint)XxHash3.HashToUInt64(mutations);

    /// <inheritdoc/>
    public void Dispose() => _writer?.Dispose();
}
