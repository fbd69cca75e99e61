using System.Buffers.Binary;
using System.Runtime.Intrinsics;
using Grid.Formats.Buffers;
using Grid.Formats.Vcs;

namespace Grid.Formats.Lz4;

/// <summary>
/// A strict, incremental decoder for one LZ4 frame. It accepts the same input as the <c>lz4</c> tool, except for dictionaries, legacy
/// frames and skippable frames. It never reads past the end of the frame.
/// </summary>
/// <remarks>The owner's <c>fail</c> callback creates exceptions, because the owner knows the offset and records the error.</remarks>
internal sealed class Lz4FrameDecoder(bool verifyChecksums, long outputBytesMax, FrameFailure fail) : IFrameDecoder
{
    private const int MinLookAheadBytes = 256;

    private readonly PieceAssembler _assembler = new();
    private readonly byte[] _descriptor = new byte[Lz4FrameHeader.FlagsLength + 9];
    private Lz4FrameHeader _header;
    private Lz4Window? _window;
    private Lz4Checksum _content = new();
    private ulong _produced;
    private uint _block;
    private int _blocksVerifiedAhead;
    private State _state;

    private enum State
    {
        Magic,
        Flags,
        HeaderTail,
        BlockSize,
        Block,
        ContentChecksum,
        Ended,
    }

    /// <summary>The number of bytes consumed.</summary>
    public long Consumed => _assembler.Taken;

    /// <summary>Whether the frame is closed.</summary>
    public bool IsEnded => _state == State.Ended;

    /// <summary>Whether the next byte begins a block, or the end mark.</summary>
    public bool IsBetweenBlocks => _state == State.BlockSize && _assembler.Held == 0;

    /// <summary>Describes the position in the frame, for truncation errors.</summary>
    public string Position => _state switch
    {
        State.Magic or State.Flags or State.HeaderTail => "in the LZ4 frame's header",
        State.ContentChecksum => "before the LZ4 frame's content checksum",
        State.Block => "in an LZ4 block",
        _ => "before the LZ4 frame's end mark",
    };

    /// <summary>Consumes input until a block is decoded, the frame ends or the input is exhausted.</summary>
    public VcsReadStatus Read(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced)
    {
        produced = default;
        while (_state != State.Ended)
        {
            if (!_assembler.TryTake(ref input, PieceLength(), out ReadOnlySpan<byte> piece))
                return VcsReadStatus.NeedInput;
            if (_state == State.Block)
            {
                produced = DecodeBlock(piece, input);
                _state = State.BlockSize;
                if (produced.Length > 0)
                    return VcsReadStatus.Produced;
            }
            else
            {
                _state = Next(piece);
            }
        }

        return VcsReadStatus.FrameEnd;
    }

    /// <inheritdoc/>
    public void Shrink() => _window?.Shrink();

    /// <inheritdoc/>
    public void Dispose()
    {
        _assembler.Dispose();
        _window?.Dispose();
    }

    private int PieceLength() => _state switch
    {
        State.Flags => Lz4FrameHeader.FlagsLength,
        State.HeaderTail => Lz4FrameHeader.TailLength(_descriptor[0]),
        State.Block => (int)(_block & ~Lz4FrameHeader.StoredBit) + (_header.BlockChecksum ? sizeof(uint) : 0),
        _ => sizeof(uint),
    };

    private State Next(ReadOnlySpan<byte> piece)
    {
        switch (_state)
        {
            case State.Magic:
                if (BinaryPrimitives.ReadUInt32LittleEndian(piece) != Lz4FrameHeader.Magic)
                    throw fail(VcsError.Corrupt, "no LZ4 frame follows the envelope");
                return State.Flags;

            case State.Flags:
                if (Lz4FrameHeader.CheckFlags(piece) is { } wrong)
                    throw fail(VcsError.Corrupt, wrong);
                piece.CopyTo(_descriptor);
                return State.HeaderTail;

            case State.HeaderTail:
                BeginFrame(piece);
                return State.BlockSize;

            case State.BlockSize:
                _block = BinaryPrimitives.ReadUInt32LittleEndian(piece);
                if (_block == 0)
                    return EndOfBlocks();
                if ((_block & ~Lz4FrameHeader.StoredBit) > _header.BlockBytesMax)
                    throw fail(VcsError.Corrupt, $"an LZ4 block of {_block & ~Lz4FrameHeader.StoredBit} bytes exceeds the limit of {_header.BlockBytesMax}");
                return State.Block;

            default:
                if (verifyChecksums && _content.Value != BinaryPrimitives.ReadUInt32LittleEndian(piece))
                    throw fail(VcsError.Corrupt, "the LZ4 frame's content checksum does not match");
                return State.Ended;
        }
    }

    private void BeginFrame(ReadOnlySpan<byte> tail)
    {
        tail.CopyTo(_descriptor.AsSpan(Lz4FrameHeader.FlagsLength));
        if (!Lz4FrameHeader.TryParse(_descriptor.AsSpan(0, Lz4FrameHeader.FlagsLength + tail.Length), out _header))
            throw fail(VcsError.Corrupt, "the LZ4 frame header's checksum does not match");
        _window = new Lz4Window(_header.LinkedBlocks);
    }

    private State EndOfBlocks()
    {
        if (_header.ContentBytes is { } announced && announced != _produced)
            throw fail(VcsError.Corrupt, $"the LZ4 frame declares {announced} bytes but holds {_produced}");
        return _header.ContentChecksum ? State.ContentChecksum : State.Ended;
    }

    /// <summary>Returns whether the next blocks are stored and fill the whole history, so that no block can refer to the current one.</summary>
    private bool ReplacesHistory(ReadOnlySpan<byte> following)
    {
        int overhead = _header.BlockChecksum ? 2 * sizeof(uint) : sizeof(uint);
        long stored = 0;
        while (BinaryPrimitives.TryReadUInt32LittleEndian(following, out uint block) && block > Lz4FrameHeader.StoredBit)
        {
            long length = block & ~Lz4FrameHeader.StoredBit;
            if ((stored += length) > Lz4BlockCompressor.ReachBytes)
                return true;

            // A run of tiny blocks must not be scanned again for each of them.
            if (length < MinLookAheadBytes || length + overhead > following.Length)
                break;
            following = following[((int)length + overhead)..];
        }

        return false;
    }

    /// <summary>Takes the next block and its checksum, if the block is complete and has at least <paramref name="minBytes"/>.</summary>
    private static bool TryPeekBlock(scoped ref ReadOnlySpan<byte> following, int minBytes, out ReadOnlySpan<byte> body, out uint checksum)
    {
        long length = BinaryPrimitives.TryReadUInt32LittleEndian(following, out uint block) ? block & ~Lz4FrameHeader.StoredBit : 0;
        bool isThere = length >= minBytes && length + (2 * sizeof(uint)) <= following.Length;
        body = isThere ? following.Slice(sizeof(uint), (int)length) : default;
        checksum = isThere ? BinaryPrimitives.ReadUInt32LittleEndian(following[(sizeof(uint) + body.Length)..]) : 0;
        following = isThere ? following[(body.Length + (2 * sizeof(uint)))..] : following;
        return isThere;
    }

    /// <summary>Verifies a block's checksum, together with those of the next three blocks if they have arrived and are about as long.</summary>
    private bool IsIntact(ReadOnlySpan<byte> body, uint checksum, ReadOnlySpan<byte> following)
    {
        if (_blocksVerifiedAhead > 0)
        {
            _blocksVerifiedAhead--;
            return true;
        }

        int minBytes = body.Length / 2;
        if (minBytes >= MinLookAheadBytes
            && TryPeekBlock(ref following, minBytes, out ReadOnlySpan<byte> second, out uint ofSecond)
            && TryPeekBlock(ref following, minBytes, out ReadOnlySpan<byte> third, out uint ofThird)
            && TryPeekBlock(ref following, minBytes, out ReadOnlySpan<byte> fourth, out uint ofFourth)
            && Lz4Checksum.OfFour(body, second, third, fourth) == Vector128.Create(checksum, ofSecond, ofThird, ofFourth))
        {
            _blocksVerifiedAhead = 3;
            return true;
        }

        // A mismatch in a later block is reported when that block is reached.
        return Lz4Checksum.Of(body) == checksum;
    }

    private ReadOnlySpan<byte> DecodeBlock(ReadOnlySpan<byte> piece, scoped ReadOnlySpan<byte> following)
    {
        ReadOnlySpan<byte> body = piece;
        if (_header.BlockChecksum)
        {
            body = piece[..^sizeof(uint)];
            uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(piece[^sizeof(uint)..]);
            if (verifyChecksums && !IsIntact(body, checksum, following))
                throw fail(VcsError.Corrupt, "an LZ4 block's checksum does not match");
        }

        ReadOnlySpan<byte> decoded;
        if ((_block & Lz4FrameHeader.StoredBit) != 0)
            decoded = ReplacesHistory(following) ? body : _window!.Store(body);
        else if (!_window!.TryDecode(body, _header.BlockBytesMax, out decoded))
            throw fail(VcsError.Corrupt, "an LZ4 block cannot be decoded");

        if ((ulong)decoded.Length > (ulong)outputBytesMax - _produced)
            throw fail(VcsError.OutputLimit, $"the output exceeds {outputBytesMax} bytes");
        if (_header.ContentBytes is { } announced && (ulong)decoded.Length > announced - _produced)
            throw fail(VcsError.Corrupt, $"the LZ4 frame declares {announced} bytes but holds more");
        if (verifyChecksums && _header.ContentChecksum)
            _content.Append(decoded);
        _produced += (ulong)decoded.Length;
        return decoded;
    }
}
