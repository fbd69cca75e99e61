using System.Buffers;
using Grid.Formats.Buffers;

namespace Grid.Transport.Frames;

/// <summary>Splits received bytes into frames. A payload is copied only if it spans segments, and is valid until the next read.</summary>
/// <param name="input">The received bytes.</param>
/// <param name="maxPayloadBytes">The largest accepted payload. No memory is allocated for bytes that have not arrived.</param>
public ref struct FrameReader(ReadOnlySequence<byte> input, int maxPayloadBytes)
{
    /// <summary>The unread part of the current segment.</summary>
    private ReadOnlySpan<byte> _segment = input.FirstSpan;
    private PooledBuffer? _copy;

    /// <summary>Gets the number of bytes in the frames read so far.</summary>
    public long Consumed { get; private set; }

    /// <summary>Reads the next frame.</summary>
    /// <returns>False if the frame is not complete yet.</returns>
    /// <exception cref="InvalidDataException">The bytes are not a valid frame.</exception>
    public bool TryRead(out Frame frame)
    {
        if (_segment.Length >= Frame.HeaderBytes)
        {
            int length = Frame.ReadHeader(_segment, maxPayloadBytes, out FrameKind kind, out int id);
            if (_segment.Length - Frame.HeaderBytes >= length)
            {
                frame = new Frame(kind, id, _segment.Slice(Frame.HeaderBytes, length));
                _segment = _segment[(Frame.HeaderBytes + length)..];
                Consumed += Frame.HeaderBytes + length;
                return true;
            }
        }

        frame = default;
        return !input.IsSingleSegment && TryReadAcrossSegments(out frame);
    }

    public void Dispose()
    {
        _copy?.Release();
        _copy = null;
    }

    private bool TryReadAcrossSegments(out Frame frame)
    {
        frame = default;
        long available = input.Length - Consumed - Frame.HeaderBytes;
        if (available < 0)
            return false;
        Span<byte> header = stackalloc byte[Frame.HeaderBytes];
        input.Slice(Consumed, Frame.HeaderBytes).CopyTo(header);
        int length = Frame.ReadHeader(header, maxPayloadBytes, out FrameKind kind, out int id);
        if (available < length)
            return false;

        ReadOnlySequence<byte> payload = input.Slice(Consumed + Frame.HeaderBytes, length);
        if (kind == FrameKind.StreamItem)
        {
            // The receiver keeps only a part of the payload, so assembling it here would copy every snapshot twice.
            frame = new Frame(kind, id, []) { Segments = new(payload) };
        }
        else
        {
            Dispose();
            _copy = PooledBuffer.RentReceived(length);
            BulkCopy.Copy(payload, _copy.WritableSpan);
            frame = new Frame(kind, id, _copy.Span) { Assembled = _copy };
        }

        Consumed += Frame.HeaderBytes + length;
        _segment = input.Slice(Consumed).FirstSpan;
        return true;
    }
}
