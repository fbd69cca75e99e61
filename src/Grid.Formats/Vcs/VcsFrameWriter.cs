using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.Intrinsics;
using Grid.Formats.Buffers;
using Grid.Formats.Lz4;
using Grid.Formats.Zstd;

namespace Grid.Formats.Vcs;

/// <summary>
/// Writes one VCS payload: envelope, then an LZ4 frame of linked 64 KiB blocks, or a Zstandard frame.
/// </summary>
/// <remarks>
/// <para>
/// The envelope is written with the first content or by <see cref="Finish"/>. An empty write emits nothing, and a finished empty stream is
/// an envelope and an empty frame. <see cref="Flush"/> ends the current block so that the receiver can decode everything written so far. It
/// keeps the frame open and preserves its history.
/// </para>
/// <para>
/// If the sink throws, the frame is incomplete, and every later call except <see cref="Reset"/> and <see cref="Dispose"/> throws
/// <see cref="InvalidOperationException"/>. The writer does not allocate per call. Not thread-safe.
/// </para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class VcsFrameWriter : IDisposable
{
    /// <summary>The most content in a group, which is four stored blocks whose checksums are computed together.</summary>
    internal const int MaxGroupBytes = 4 * Lz4FrameHeader.OwnBlockBytes;

    /// <summary>The size of the lengths and checksums of a group.</summary>
    internal const int GroupOverheadBytes = 4 * BlockOverheadBytes;

    private const int BlockOverheadBytes = 2 * sizeof(uint);

    private static readonly int BlockCapacity =
        sizeof(uint) + Lz4BlockCompressor.OutputBytesMax(Lz4FrameHeader.OwnBlockBytes) + sizeof(uint);

    private readonly VcsStreamKind _kind;
    private readonly Lz4FrameSettings _settings;
    private readonly Lz4BlockEncoder? _encoder;
    private readonly ZstdFrameEncoder? _zstd;
    private Lz4Checksum _content = new();
    private IBufferWriter<byte> _sink;
    private State _state;
    private bool _unflushed;

    /// <summary>Creates a writer for one LZ4 frame of kind <paramref name="kind"/>.</summary>
    public VcsFrameWriter(IBufferWriter<byte> sink, VcsStreamKind kind, Lz4FrameSettings settings)
    {
        ArgumentNullException.ThrowIfNull(sink);
        ArgumentNullException.ThrowIfNull(settings);
        _sink = sink;
        _kind = kind;
        _settings = settings;
        _encoder = new Lz4BlockEncoder();
    }

    /// <summary>Creates a writer for one frame with <paramref name="codec"/> and, optionally, the default checksums for its kind.</summary>
    public VcsFrameWriter(IBufferWriter<byte> sink, VcsStreamKind kind, VcsCodec codec, bool checksums = true)
    {
        ArgumentNullException.ThrowIfNull(sink);
        _sink = sink;
        _kind = kind;
        _settings = Lz4FrameSettings.For(kind, checksums);
        if (codec == VcsCodec.Zstd)
            _zstd = new ZstdFrameEncoder(kind, checksums);
        else
            _encoder = new Lz4BlockEncoder();
    }

    private enum State
    {
        NotStarted,
        Open,
        Writing,
        Finished,
        Disposed,
    }

    /// <summary>The frame's codec.</summary>
    public VcsCodec Codec => _zstd is null ? VcsCodec.Lz4 : VcsCodec.Zstd;

    /// <summary>The number of content bytes written.</summary>
    public long RawBytes { get; private set; }

    /// <summary>The number of bytes given to the sink, envelope included.</summary>
    public long WireBytes { get; private set; }

    /// <summary>
    /// Whether LZ4 compression is paused because recent content was incompressible. It is retried after 1 to 8 MiB. Always false for
    /// Zstandard, which handles this internally.
    /// </summary>
    public bool IsBackingOff => _encoder?.IsBackingOff ?? false;

    /// <summary>The effort for the following LZ4 blocks. It can change at any time, and has no effect on Zstandard.</summary>
    public Lz4Effort Effort { get; set; }

    /// <summary>Sends further output to another sink, for sinks that hold one batch each.</summary>
    public void Redirect(IBufferWriter<byte> sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        _sink = sink;
    }

    /// <summary>Writes content of any length. Complete blocks go to the sink; <see cref="Flush"/> sends the remainder.</summary>
    /// <exception cref="InvalidOperationException">The frame is finished, or the sink failed before.</exception>
    public void Write(ReadOnlySpan<byte> content)
    {
        State after = Begin("write");
        if (content.Length > 0)
        {
            EmitHeader(ref after);
            if (_zstd is not null)
            {
                RawBytes += content.Length;
                _unflushed = true;
                WireBytes += _zstd.Write(content, _sink);
                content = default;
            }
            else if (Effort == Lz4Effort.None)
            {
                WriteStored(content);
                content = default;
            }

            while (content.Length > 0)
            {
                int taken = _encoder!.Append(content);
                if (_settings.ContentChecksum)
                    _content.Append(content[..taken]);
                RawBytes += taken;
                content = content[taken..];
                if (_encoder!.BytesReady == Lz4FrameHeader.OwnBlockBytes)
                    EmitBlock();
            }
        }

        _state = after;
    }

    /// <summary>Emits the current block, if it is not empty. The frame stays open and keeps its history.</summary>
    /// <exception cref="InvalidOperationException">The frame is finished, or the sink failed before.</exception>
    public void Flush()
    {
        State after = Begin("flush");
        if (_encoder is { BytesReady: > 0 })
            EmitBlock();
        if (_unflushed)
            WireBytes += _zstd!.Flush(_sink, isEnd: false);
        _unflushed = false;
        _state = after;
    }

    /// <summary>Flushes and closes the frame. Does nothing if it is closed.</summary>
    /// <exception cref="InvalidOperationException">The sink failed before.</exception>
    public void Finish()
    {
        if (_state == State.Finished)
            return;
        State after = Begin("finish");
        EmitHeader(ref after);
        if (_encoder is { BytesReady: > 0 })
            EmitBlock();
        if (_zstd is null)
            EmitEnd();
        else
            WireBytes += _zstd.Flush(_sink, isEnd: true);
        _state = State.Finished;
    }

    /// <summary>Discards the current frame and starts a new one on the same sink. The counters are not reset.</summary>
    public void Reset()
    {
        ObjectDisposedException.ThrowIf(_state == State.Disposed, this);
        _encoder?.Reset();
        _zstd?.Reset();
        _unflushed = false;
        _content = new Lz4Checksum();
        _state = State.NotStarted;
    }

    /// <summary>Releases the history of a flushed LZ4 frame. The frame stays open, and later blocks do not refer to earlier ones.</summary>
    internal void Shrink()
    {
        if (_encoder is { BytesReady: 0 })
            _encoder.ReleaseWindow();
    }

    /// <summary>Releases the encoder's buffers without finishing the frame.</summary>
    public void Dispose()
    {
        _state = State.Disposed;
        _encoder?.Dispose();
        _zstd?.Dispose();
    }

    // The state remains Writing until the call succeeds, so a later call can detect that this one threw.
    private State Begin(string action)
    {
        ObjectDisposedException.ThrowIf(_state == State.Disposed, this);
        if (_state == State.Writing)
            throw new InvalidOperationException($"Cannot {action}: the sink of this VCS frame failed earlier, and the frame is incomplete.");
        if (_state == State.Finished)
            throw new InvalidOperationException($"Cannot {action}: this VCS frame is finished.");
        State before = _state;
        _state = State.Writing;
        return before;
    }

    private void EmitHeader(ref State after)
    {
        if (after == State.Open)
            return;
        int length = VcsEnvelope.Length + (_zstd is null ? Lz4FrameHeader.ShortLength : 0);
        Span<byte> target = _sink.GetSpan(length);
        VcsEnvelope.Write(target, _kind, Codec);
        if (_zstd is null)
            Lz4FrameHeader.Write(target[VcsEnvelope.Length..], _settings);
        Advance(length);
        after = State.Open;
    }

    private void EmitBlock()
    {
        int raw = _encoder!.BytesReady;
        Span<byte> target = _sink.GetSpan(Math.Min(BlockCapacity, 2 * sizeof(uint) + Lz4BlockCompressor.OutputBytesMax(raw)));
        (int length, bool stored) = _encoder.Encode(target[sizeof(uint)..], Effort);
        EndBlock(target, length, stored, ChecksumOf(target.Slice(sizeof(uint), length)));
    }

    /// <summary>Copies content directly into uncompressed blocks. It bypasses the encoder, so later blocks cannot refer to earlier ones.</summary>
    private void WriteStored(ReadOnlySpan<byte> content)
    {
        if (_encoder!.BytesReady > 0)
            EmitBlock();
        _encoder.ForgetHistory();
        if (_settings.ContentChecksum)
            _content.Append(content);
        RawBytes += content.Length;
        for (int length; content.Length > 0; content = content[length..])
        {
            length = Math.Min(content.Length, MaxGroupBytes);
            if (length > Lz4FrameHeader.OwnBlockBytes)
                EmitGroup(content[..length]);
            else
                EmitStored(content, ChecksumOf(content));
        }
    }

    private void EmitGroup(ReadOnlySpan<byte> content)
    {
        int quarter = (content.Length + 3) / 4;
        ReadOnlySpan<byte> first = content[..quarter], second = content.Slice(quarter, quarter);
        ReadOnlySpan<byte> third = content.Slice(2 * quarter, quarter), fourth = content[(3 * quarter)..];
        Vector128<uint> checksums = _settings.BlockChecksum ? Lz4Checksum.OfFour(first, second, third, fourth) : default;
        EmitStored(first, checksums[0]);
        EmitStored(second, checksums[1]);
        EmitStored(third, checksums[2]);
        EmitStored(fourth, checksums[3]);
    }

    private void EmitStored(ReadOnlySpan<byte> block, uint checksum)
    {
        Span<byte> target = _sink.GetSpan(block.Length + BlockOverheadBytes);
        BulkCopy.Copy(block, target[sizeof(uint)..]);
        EndBlock(target, block.Length, stored: true, checksum);
    }

    private uint ChecksumOf(ReadOnlySpan<byte> block) => _settings.BlockChecksum ? Lz4Checksum.Of(block) : 0;

    private void EndBlock(Span<byte> target, int length, bool stored, uint checksum)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, (uint)length | (stored ? Lz4FrameHeader.StoredBit : 0));
        int end = sizeof(uint) + length;
        if (_settings.BlockChecksum)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(target[end..], checksum);
            end += sizeof(uint);
        }

        Advance(end);
    }

    private void EmitEnd()
    {
        int length = _settings.ContentChecksum ? 2 * sizeof(uint) : sizeof(uint);
        Span<byte> target = _sink.GetSpan(length);
        target[..sizeof(uint)].Clear();
        if (_settings.ContentChecksum)
            BinaryPrimitives.WriteUInt32LittleEndian(target[sizeof(uint)..], _content.Value);
        Advance(length);
    }

    private void Advance(int count)
    {
        _sink.Advance(count);
        WireBytes += count;
    }
}
