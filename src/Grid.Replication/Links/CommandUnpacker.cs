using System.Buffers.Binary;
using Grid.Formats;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Time;

namespace Grid.Replication.Links;

/// <summary>Decompresses the items produced by a <see cref="CommandPacker"/>.</summary>
/// <remarks>An item that exceeds the size limit is rejected. After an error, the link must be reopened. Not thread-safe.</remarks>
/// <param name="itemBytesMax">The maximum decompressed size of an item.</param>
/// <param name="codec">The stream's codec.</param>
internal sealed class CommandUnpacker(int itemBytesMax, VcsCodec codec = VcsCodec.Lz4) : IDisposable
{
    private const int FirstBytes = 16 << 10;
    private const int KeptBytes = 1 << 20;

    private readonly VcsFrameReader _reader = new(VcsStreamKind.Commands, new VcsReaderOptions { AllowPlaintext = false });
    private PooledBuffer? _unpacked;
    private long _checksumBytes;
    private Idleness _idleness;

    /// <summary>The number of compressed bytes consumed.</summary>
    public long WireBytes => _reader.BytesConsumed + _checksumBytes;

    /// <summary>The number of mutation bytes produced.</summary>
    public long RawBytes => _reader.BytesProduced;

    /// <summary>Decompresses an item. The result is valid until the next call.</summary>
    /// <exception cref="PayloadException">The frame is corrupt, has ended or is unsupported, or the item is truncated or too
    /// large.</exception>
    public ReadOnlySpan<byte> Unpack(ReadOnlySpan<byte> packed)
    {
        PooledBuffer unpacked = EmptyBuffer();
        uint? checksum = codec == VcsCodec.Zstd ? TakeChecksum(ref packed) : null;
        VcsReadStatus status;
        while ((status = _reader.Read(ref packed, out ReadOnlySpan<byte> produced)) == VcsReadStatus.Produced)
        {
            if (unpacked.Length + produced.Length > itemBytesMax)
                throw new LinkFormatException(PayloadFault.LimitExceeded, $"An item of the command stream decompresses to more than {itemBytesMax} bytes.", WireBytes);
            unpacked.Write(produced);
        }

        if (status == VcsReadStatus.FrameEnd)
            throw new LinkFormatException(PayloadFault.Corrupt, "The frame of the command stream ended unexpectedly.", WireBytes);
        if (!_reader.IsBetweenBlocks)
            throw new LinkFormatException(PayloadFault.Truncated, "An item of the command stream ends within the frame header or a block.", WireBytes);
        if (checksum is { } expected && expected != CommandPacker.ChecksumOf(unpacked.Span))
            throw new LinkFormatException(PayloadFault.Corrupt, "An item of the command stream is corrupt: checksum mismatch.", WireBytes);
        return unpacked.Span;
    }

    /// <summary>Releases the buffers of an idle stream, except for its dictionary. Call this periodically.</summary>
    public void ShrinkIfIdle(long nowMs)
    {
        if (!_idleness.IsIdle(RawBytes, nowMs))
            return;
        _reader.Shrink();
        _unpacked?.Release();
        _unpacked = null;
    }

    private uint TakeChecksum(ref ReadOnlySpan<byte> packed)
    {
        if (packed.Length < CommandPacker.ChecksumBytes)
            throw new LinkFormatException(PayloadFault.Truncated, "An item of the command stream ends within its checksum.", WireBytes);
        uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(packed[^CommandPacker.ChecksumBytes..]);
        packed = packed[..^CommandPacker.ChecksumBytes];
        _checksumBytes += CommandPacker.ChecksumBytes;
        return checksum;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _reader.Dispose();
        _unpacked?.Release();
        _unpacked = null;
    }

    /// <summary>Returns the cleared buffer, replacing an oversized one so that one large mutation does not pin memory.</summary>
    private PooledBuffer EmptyBuffer()
    {
        if (_unpacked is { Capacity: > KeptBytes })
        {
            _unpacked.Release();
            _unpacked = null;
        }

        _unpacked ??= PooledBuffer.Rent(FirstBytes);
        _unpacked.Truncate(0);
        return _unpacked;
    }
}
