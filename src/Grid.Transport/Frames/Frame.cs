using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Grid.Formats.Buffers;

namespace Grid.Transport.Frames;

/// <summary>The type of a frame. The values are part of the wire format: never reuse one.</summary>
public enum FrameKind : byte
{
    /// <summary>A request with one batch of operations.</summary>
    Batch = 1,

    /// <summary>The reply to the request with the same id.</summary>
    Reply = 2,

    /// <summary>The request with the same id ended without a reply. The payload is the reason in UTF-8.</summary>
    Fault = 3,

    /// <summary>The silo is stopping. It replies to requests in flight; the client must send new ones elsewhere.</summary>
    Leaving = 4,

    /// <summary>Asks the silo for a <see cref="Pong"/>.</summary>
    Ping = 5,

    /// <summary>Shows that the silo is reading the connection.</summary>
    Pong = 6,

    /// <summary>A request from another silo with command stream items for replicas.</summary>
    Replicate = 7,

    /// <summary>A request with reads of any shards. The silo answers it immediately.</summary>
    Reads = 8,

    /// <summary>The silo's routing information may have changed since the client last requested it.</summary>
    RoutesChanged = 9,

    /// <summary>A request with a query for several shards. The silo answers it immediately, if its handshake offered to.</summary>
    Query = 10,

    // 11 is retired.

    /// <summary>A transaction's message from another silo. The id is the receiving shard, and there is no reply.</summary>
    ShardMessage = 12,

    /// <summary>The silo that opened the connection also accepts requests on it. Sent only if the handshake offered to use them.</summary>
    Duplex = 13,

    /// <summary>A heartbeat of another silo, on a duplex connection.</summary>
    Heartbeat = 14,

    /// <summary>The lease requests of another silo's primaries, on a duplex connection.</summary>
    Leases = 15,

    /// <summary>A request from another silo with an item of a replication stream, if the handshake offered to accept them.</summary>
    StreamItem = 16,

    /// <summary>The first frame of a connection, if the handshake offered lanes. The id is the lane, and there is no reply.</summary>
    Lane = 17,

    /// <summary>A request with a part of a large batch, if the handshake offered parts. The last one gets the batch's reply.</summary>
    BatchPart = 18,

    /// <summary>A client's request for something other than data, such as routes or settings, if the handshake offered it.</summary>
    Control = 19,
}

/// <summary>One message on a connection. The layout is in src/docs/reference/formats.md.</summary>
public readonly ref struct Frame(FrameKind kind, int id, ReadOnlySpan<byte> payload)
{
    /// <summary>The size of the header: payload length, kind and request id.</summary>
    public const int HeaderBytes = 9;

    /// <summary>The largest payload that a silo accepts.</summary>
    public const int MaxRequestBytes = 1024 * 1024;

    /// <summary>The largest payload that a client accepts, which is more than the largest reply.</summary>
    public const int MaxReplyBytes = 128 * 1024 * 1024;

    /// <summary>The size from which a batch shares no message or thread with small ones, which it would delay.</summary>
    public const int LargeBatchBytes = 128 * 1024;

    public FrameKind Kind { get; } = kind;

    /// <summary>Gets the id that the client chose for the request. It is unique among the requests in flight on the connection.</summary>
    public int Id { get; } = id;

    /// <summary>Gets the payload. For a <see cref="FrameKind.StreamItem"/>, use <see cref="CopyPayload"/> instead.</summary>
    public ReadOnlySpan<byte> Payload { get; } = payload;

    public int PayloadBytes => Segments is null ? Payload.Length : (int)Segments.Value.Length;

    /// <summary>Gets whether the frame is for the side that sends requests.</summary>
    public bool IsForCaller => Kind is FrameKind.Reply or FrameKind.Fault or FrameKind.Leaving or FrameKind.Pong or FrameKind.RoutesChanged;

    /// <summary>Gets the buffer that holds exactly the payload, if the reader had to assemble it.</summary>
    public PooledBuffer? Assembled { get; init; }

    /// <summary>Gets the payload of a stream item that spans segments. It is boxed to keep all other frames small.</summary>
    internal StrongBox<ReadOnlySequence<byte>>? Segments { get; init; }

    /// <summary>Fills <paramref name="destination"/> with the payload's bytes from <paramref name="offset"/> on.</summary>
    public void CopyPayload(int offset, Span<byte> destination)
    {
        if (Segments is null)
            Payload.Slice(offset, destination.Length).CopyTo(destination);
        else
            BulkCopy.Copy(Segments.Value.Slice(offset, destination.Length), destination);
    }

    /// <summary>Returns the payload in a buffer that outlives the frame. Release it with <see cref="PooledBuffer.ReleaseReceived"/>.</summary>
    public PooledBuffer Keep() => Assembled?.Retain() ?? Copy(Payload);

    /// <summary>Writes a header to the first <see cref="HeaderBytes"/> bytes of <paramref name="destination"/>.</summary>
    public static void WriteHeader(Span<byte> destination, FrameKind kind, int id, int payloadBytes)
    {
        BinaryPrimitives.WriteInt32LittleEndian(destination, payloadBytes);
        destination[4] = (byte)kind;
        BinaryPrimitives.WriteInt32LittleEndian(destination[5..], id);
    }

    /// <summary>Reads a header and returns the length of the payload.</summary>
    /// <exception cref="InvalidDataException">The kind is unknown, or the length is negative or above the limit.</exception>
    public static int ReadHeader(ReadOnlySpan<byte> source, int maxPayloadBytes, out FrameKind kind, out int id)
    {
        int length = BinaryPrimitives.ReadInt32LittleEndian(source);
        kind = (FrameKind)source[4];
        id = BinaryPrimitives.ReadInt32LittleEndian(source[5..]);
        if ((uint)length > (uint)maxPayloadBytes || kind is < FrameKind.Batch or > FrameKind.Control)
            ThrowInvalid(kind, length, maxPayloadBytes);
        return length;
    }

    /// <summary>Copies a payload to a buffer that the receiver releases with <see cref="PooledBuffer.ReleaseReceived"/>.</summary>
    public static PooledBuffer Copy(ReadOnlySpan<byte> payload)
    {
        PooledBuffer copy = PooledBuffer.RentReceived(payload.Length);
        payload.CopyTo(copy.WritableSpan);
        return copy;
    }

    private static void ThrowInvalid(FrameKind kind, int length, int maxPayloadBytes) => throw new InvalidDataException(
        $"Received an invalid frame of kind {(byte)kind} with {length} bytes; the limit is {maxPayloadBytes} bytes.");
}
