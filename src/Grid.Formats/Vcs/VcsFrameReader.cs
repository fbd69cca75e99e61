using Grid.Formats.Lz4;
using Grid.Formats.Zstd;

namespace Grid.Formats.Vcs;

/// <summary>
/// Incrementally reads a payload that is either plain or a VCS frame. The output and errors do not depend on how the input is split.
/// </summary>
/// <remarks>
/// <para>
/// Call <see cref="Read"/> with a piece of input until it stops returning <see cref="VcsReadStatus.Produced"/>. Each call produces at most
/// one block (64 or 128 KiB from Grid, never more than 4 MiB), so the caller can limit its work. The output points into the input or
/// into the reader's window, and is valid until the next call.
/// </para>
/// <para>
/// The reader never consumes bytes after the frame. At the end of the input, call <see cref="ValidateFrameEnd"/> to check that the frame is
/// closed, or <see cref="ValidateEnd"/> to also check that nothing follows it.
/// </para>
/// <para>After an error, every call throws it again. Buffers grow only as data arrives, and blocks are limited to 4 MiB. Not
/// thread-safe.</para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class VcsFrameReader : IDisposable
{
    private readonly VcsStreamKind _expectedKind;
    private readonly VcsReaderOptions _options;
    private IFrameDecoder? _frame;
    private VcsFormatException? _error;
    private int _envelope;
    private VcsCodec _codec;
    private bool _disposed;

    /// <summary>Creates a reader for one payload of kind <paramref name="expectedKind"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    public VcsFrameReader(VcsStreamKind expectedKind, VcsReaderOptions? options = null)
    {
        _options = options ?? VcsReaderOptions.Default;
        ArgumentOutOfRangeException.ThrowIfNegative(_options.OutputBytesMax, nameof(options));
        _expectedKind = expectedKind;
    }

    /// <summary>The payload's encoding, known after its first bytes.</summary>
    public VcsEncoding Encoding { get; private set; }

    /// <summary>The number of payload bytes consumed.</summary>
    public long BytesConsumed => Encoding == VcsEncoding.Plaintext ? BytesProduced : _envelope + (_frame?.Consumed ?? 0);

    /// <summary>The number of bytes produced.</summary>
    public long BytesProduced { get; private set; }

    /// <summary>Whether the frame is closed. Always false for a plain payload, which has no end of its own.</summary>
    public bool IsFrameEnded => _frame is { IsEnded: true };

    /// <summary>Whether the reader is at a block boundary, which is where a flushed writer stops.</summary>
    public bool IsBetweenBlocks => _frame is { IsBetweenBlocks: true };

    /// <summary>Consumes bytes from <paramref name="input"/> and produces at most one run of decoded bytes.</summary>
    /// <exception cref="VcsFormatException">The payload cannot be read, now or since an earlier call.</exception>
    public VcsReadStatus Read(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced)
    {
        ThrowIfUnusable();
        VcsReadStatus status = Encoding switch
        {
            VcsEncoding.Lz4 or VcsEncoding.Zstd => _frame!.Read(ref input, out produced),
            VcsEncoding.Plaintext => ReadPlaintext(ref input, out produced),
            _ => ReadEnvelope(ref input, out produced),
        };
        BytesProduced += produced.Length;
        return status;
    }

    /// <summary>Signals the end of the payload and allows trailing bytes. A plain payload can end anywhere.</summary>
    /// <exception cref="VcsFormatException">The envelope or frame is truncated, or an earlier call failed.</exception>
    public void ValidateFrameEnd()
    {
        ThrowIfUnusable();
        if (_frame is { IsEnded: false } open)
            throw Fail(VcsError.Truncated, $"it ends {open.Position}");
        if (Encoding != VcsEncoding.Unknown)
            return;
        if (_envelope > 0)
            throw Fail(VcsError.Incompatible, $"the envelope is cut short, {_envelope} of {VcsEnvelope.Length} bytes");
        if (!_options.AllowPlaintext)
            throw Fail(VcsError.Truncated, "it is empty");
    }

    /// <summary>Calls <see cref="ValidateFrameEnd"/> and checks that no bytes follow.</summary>
    /// <param name="remaining">The input that <see cref="Read"/> did not consume.</param>
    /// <exception cref="VcsFormatException"><see cref="ValidateFrameEnd"/> fails, or bytes follow the frame.</exception>
    public void ValidateEnd(ReadOnlySpan<byte> remaining)
    {
        ValidateFrameEnd();
        if (remaining.Length > 0)
            throw Fail(VcsError.Corrupt, $"{remaining.Length} bytes follow its end");
    }

    /// <summary>Releases the memory that later blocks do not need. It invalidates the last output.</summary>
    internal void Shrink() => _frame?.Shrink();

    /// <summary>Returns the buffers to the pool.</summary>
    public void Dispose()
    {
        _disposed = true;
        _frame?.Dispose();
    }

    private VcsReadStatus ReadEnvelope(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced)
    {
        produced = default;
        ReadOnlySpan<byte> magic = VcsEnvelope.Magic;
        while (_envelope < VcsEnvelope.Length)
        {
            if (input.IsEmpty)
                return VcsReadStatus.NeedInput;
            byte value = input[0];
            if (_envelope < magic.Length)
            {
                if (value != magic[_envelope])
                    return BeginPlaintext(ref input, out produced);
            }
            else if (VcsEnvelope.Check(_envelope, value, _expectedKind) is { } wrong)
            {
                throw Fail(VcsError.Incompatible, wrong);
            }

            if (_envelope == VcsEnvelope.CodecPosition)
                _codec = (VcsCodec)value;
            _envelope++;
            input = input[1..];
        }

        Encoding = _codec == VcsCodec.Zstd ? VcsEncoding.Zstd : VcsEncoding.Lz4;
        _frame = _codec == VcsCodec.Zstd
            ? new ZstdFrameDecoder(_options.VerifyChecksums, _options.OutputBytesMax, Fail)
            : new Lz4FrameDecoder(_options.VerifyChecksums, _options.OutputBytesMax, Fail);
        return _frame.Read(ref input, out produced);
    }

    private VcsReadStatus BeginPlaintext(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced)
    {
        if (!_options.AllowPlaintext)
            throw Fail(VcsError.Incompatible, "it has no envelope");
        Encoding = VcsEncoding.Plaintext;
        if (_envelope == 0)
            return ReadPlaintext(ref input, out produced);

        // The bytes consumed so far matched the magic number, so they can be reproduced from it.
        ReadOnlySpan<byte> held = VcsEnvelope.Magic[.._envelope];
        if (held.Length > _options.OutputBytesMax)
            throw Fail(VcsError.OutputLimit, $"the output exceeds {_options.OutputBytesMax} bytes");
        produced = held;
        return VcsReadStatus.Produced;
    }

    private VcsReadStatus ReadPlaintext(ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> produced)
    {
        produced = default;
        if (input.IsEmpty)
            return VcsReadStatus.NeedInput;
        long room = _options.OutputBytesMax - BytesProduced;
        if (room == 0)
            throw Fail(VcsError.OutputLimit, $"the output exceeds {_options.OutputBytesMax} bytes");
        int taken = (int)Math.Min(room, input.Length);
        produced = input[..taken];
        input = input[taken..];
        return VcsReadStatus.Produced;
    }

    private VcsFormatException Fail(VcsError error, string detail) =>
        _error = new VcsFormatException(error, detail, BytesConsumed);

    private void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_error is { } earlier)
            throw new VcsFormatException(earlier.Error, earlier.Detail, earlier.Offset);
    }
}
