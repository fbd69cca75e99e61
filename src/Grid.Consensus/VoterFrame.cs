using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Consensus;

/// <summary>The kinds of frames on a voter connection.</summary>
internal enum VoterFrameKind : byte
{
    /// <summary>A <see cref="VoterHandshake"/> as JSON. The response is the receiver's own.</summary>
    VoterHandshake = 0,

    /// <summary>A request to a voter, or its response.</summary>
    Vote = 1,

    /// <summary>A silo's heartbeat. The response contains the heartbeats of all silos.</summary>
    Heartbeat = 2,

    /// <summary>A <see cref="RenewalRequest"/> as JSON. The response is a <see cref="RenewalReport"/>.</summary>
    Renewal = 3,

    /// <summary>A gateway's only response, with call number 0: the silo port, as 4 bytes.</summary>
    WrongPort = 4,

    /// <summary>A report on a <see cref="ContactLink"/>, with call number 0. It has no response.</summary>
    Contact = 5,
}

/// <summary>
/// A frame on a silo-port connection that starts with <see cref="Opening"/>: length (4 bytes), call number (8), kind (1) and contents.
/// Numbers are little-endian.
/// </summary>
internal readonly record struct VoterFrame(long Call, VoterFrameKind Kind, byte[] Contents)
{
    /// <summary>
    /// The connection preamble. An Orleans connection starts with a handshake length, which is never as large as these first four bytes.
    /// </summary>
    public static ReadOnlySpan<byte> Opening => "GRIDREG1"u8;

    private const int HeaderBytes = sizeof(int) + sizeof(long) + sizeof(byte);
    private const int FirstBytes = 64 * 1024;

    /// <summary>Enough for a few hundred records of several kilobytes each.</summary>
    public const int ContentsBytesMax = 64 * 1024 * 1024;

    /// <summary>Reads the next frame. Returns null if the connection closed between frames.</summary>
    public static async ValueTask<VoterFrame?> ReadAsync(Stream from, CancellationToken cancellation)
    {
        byte[] header = new byte[HeaderBytes];
        int read = await from.ReadAtLeastAsync(header, HeaderBytes, throwOnEndOfStream: false, cancellation).ConfigureAwait(false);
        if (read == 0)
            return null;
        int length = BinaryPrimitives.ReadInt32LittleEndian(header);
        if (read < HeaderBytes || length is < 0 or > ContentsBytesMax)
            throw new MalformedException($"The frame header specifies {length:N0} bytes; the limit is {ContentsBytesMax:N0}.");

        // Grow the buffer as data arrives, so that a large length alone cannot consume memory.
        byte[] contents = new byte[Math.Min(length, FirstBytes)];
        for (int readBytes = 0; readBytes < length; readBytes = contents.Length)
        {
            if (readBytes == contents.Length)
                Array.Resize(ref contents, (int)Math.Min(length, 2L * contents.Length));
            await from.ReadExactlyAsync(contents.AsMemory(readBytes), cancellation).ConfigureAwait(false);
        }

        return new VoterFrame(BinaryPrimitives.ReadInt64LittleEndian(header.AsSpan(sizeof(int))), (VoterFrameKind)header[^1], contents);
    }

    /// <summary>Starts a frame. The caller appends the contents.</summary>
    public static PooledBuffer Begin(long call, VoterFrameKind kind)
    {
        PooledBuffer buffer = PooledBuffer.Rent(512);
        buffer.WriteUInt32(0);
        buffer.WriteInt64(call);
        buffer.WriteByte((byte)kind);
        return buffer;
    }

    /// <summary>Completes a frame by writing its length.</summary>
    public static void End(PooledBuffer frame) => BinaryPrimitives.WriteInt32LittleEndian(frame.WritableSpan, frame.Length - HeaderBytes);
}
