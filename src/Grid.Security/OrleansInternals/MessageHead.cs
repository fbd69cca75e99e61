using System.Buffers;
using System.Buffers.Binary;
using System.Numerics;

namespace Grid.Security.OrleansInternals;

/// <summary>The header fields of an Orleans client message that <see cref="GatewayReader"/> needs: direction, sender and target.</summary>
/// <remarks>
/// An Orleans 10 message starts with the header length and the body length, 32 bits each. The header holds 32 bits of flags, a 64-bit ID,
/// the sender and target, each as a type and a key, and their two silos; later fields are ignored. A type or key consists of its length, a
/// 32-bit hash and its bytes, or only the length if it is empty. A silo consists of its length and its bytes. The lowest bits of a length
/// encode its size in bytes.
/// </remarks>
internal readonly ref struct MessageHead
{
    /// <summary>The number of bytes before the header.</summary>
    public const int LengthsBytes = 8;

    private const int DirectionShift = 16;
    private const int DirectionBits = 0xF;
    private const int Response = 2;
    private const uint DirectoryUpdateBit = 1 << 7;
    private const uint RequestContextBit = 1 << 4;
    private const int LengthBytesMax = 5;

    private readonly uint _flags;
    private readonly ReadOnlySpan<byte> _bytes;

    /// <summary>The position of the encoded sender key in <see cref="_bytes"/>.</summary>
    private readonly Range _senderKey;

    /// <summary>The fields after the target.</summary>
    private readonly ReadOnlySpan<byte> _silos;

    private MessageHead(ReadOnlySpan<byte> bytes)
    {
        _bytes = bytes;
        _flags = BinaryPrimitives.ReadUInt32LittleEndian(Take(ref bytes, sizeof(uint)));
        Take(ref bytes, sizeof(long));
        SenderType = ReadId(ref bytes);
        int keyStart = _bytes.Length - bytes.Length;
        SenderKey = ReadId(ref bytes);
        _senderKey = keyStart..(_bytes.Length - bytes.Length);
        TargetType = ReadId(ref bytes);
        TargetKey = ReadId(ref bytes);
        _silos = bytes;
    }

    /// <summary>Whether the message is a response.</summary>
    public bool IsAnswer => ((_flags >> DirectionShift) & DirectionBits) == Response;

    /// <summary>Whether the message carries a grain directory update.</summary>
    public bool UpdatesDirectory => (_flags & DirectoryUpdateBit) != 0;

    /// <summary>Whether the message is a request for the cluster's grain manifest.</summary>
    public bool AsksForManifest => TargetType.SequenceEqual("sys.svc.manifest"u8) && !IsAnswer;

    /// <summary>The claimed sender.</summary>
    public ReadOnlySpan<byte> SenderType { get; }

    /// <inheritdoc cref="SenderType"/>
    public ReadOnlySpan<byte> SenderKey { get; }

    /// <summary>The type of the target grain.</summary>
    public ReadOnlySpan<byte> TargetType { get; }

    /// <summary>The key of the target grain.</summary>
    public ReadOnlySpan<byte> TargetKey { get; }

    /// <summary>Reads the header length and the body length.</summary>
    public static (int Head, int Body) ReadLengths(ReadOnlySequence<byte> message)
    {
        Span<byte> lengths = stackalloc byte[LengthsBytes];
        message.Slice(0, LengthsBytes).CopyTo(lengths);
        return (BinaryPrimitives.ReadInt32LittleEndian(lengths), BinaryPrimitives.ReadInt32LittleEndian(lengths[4..]));
    }

    /// <summary>Parses a header.</summary>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    public static MessageHead Read(ReadOnlySpan<byte> head) => new(head);

    /// <summary>Encodes a key of less than 128 bytes, whose length fits into one byte.</summary>
    public static byte[] EncodeKey(string key)
    {
        IdSpan id = IdSpan.Create(key);
        byte[] encoded = [checked((byte)((id.AsSpan().Length << 1) | 1)), 0, 0, 0, 0, .. id.AsSpan()];
        BinaryPrimitives.WriteInt32LittleEndian(encoded.AsSpan(1), id.GetHashCode());
        return encoded;
    }

    /// <summary>Encodes a silo: its hash, its IP address after a length, its port in the format of a length, and its generation.</summary>
    public static byte[] EncodeSilo(SiloAddress silo)
    {
        (byte[] address, int port) = (silo.Endpoint.Address.GetAddressBytes(), silo.Endpoint.Port);
        int portBytes = (BitOperations.Log2((uint)port) / 7) + 1;
        byte[] fields =
        [
            .. Encode(silo.GetConsistentHashCode()), (byte)((address.Length << 1) | 1), .. address,
            .. Encode(((port << 1) | 1) << (portBytes - 1))[..portBytes], .. Encode(silo.Generation),
        ];
        return [(byte)((fields.Length << 1) | 1), .. fields];

        static byte[] Encode(int number) => [(byte)number, (byte)(number >> 8), (byte)(number >> 16), (byte)(number >> 24)];
    }

    /// <summary>Writes the lengths and the header, without directory updates.</summary>
    /// <param name="output">The destination.</param>
    /// <param name="bodyLength">The length of the body.</param>
    /// <param name="senderKey">A result of <see cref="EncodeKey"/> that replaces the sender's key, or empty to keep the key.</param>
    /// <param name="targetSilo">A result of <see cref="EncodeSilo"/> that replaces the target's silo, or empty to keep the silo.</param>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    public void Write(IBufferWriter<byte> output, int bodyLength, ReadOnlySpan<byte> senderKey, ReadOnlySpan<byte> targetSilo)
    {
        ReadOnlySpan<byte> fromSilo = targetSilo.IsEmpty ? default : SkipSilo(_silos), last = targetSilo.IsEmpty ? default : SkipSilo(fromSilo);
        ReadOnlySpan<byte> before = _bytes[sizeof(uint).._senderKey.Start], after = _bytes[_senderKey.End..^fromSilo.Length];
        ReadOnlySpan<byte> key = senderKey.IsEmpty ? _bytes[_senderKey] : senderKey;

        // Directory updates and the request context are the last two fields. Without their flags, Orleans reads neither.
        uint flags = UpdatesDirectory ? _flags & ~(DirectoryUpdateBit | RequestContextBit) : _flags;
        Span<byte> start = output.GetSpan(LengthsBytes + sizeof(uint));
        BinaryPrimitives.WriteInt32LittleEndian(start, sizeof(uint) + before.Length + key.Length + after.Length + targetSilo.Length + last.Length);
        BinaryPrimitives.WriteInt32LittleEndian(start[sizeof(int)..], bodyLength);
        BinaryPrimitives.WriteUInt32LittleEndian(start[LengthsBytes..], flags);
        output.Advance(LengthsBytes + sizeof(uint));
        output.Write(before);
        output.Write(key);
        output.Write(after);
        output.Write(targetSilo);
        output.Write(last);
    }

    private static ReadOnlySpan<byte> SkipSilo(ReadOnlySpan<byte> head)
    {
        int length = ReadLength(ref head);
        Take(ref head, length);
        return head;
    }

    private static ReadOnlySpan<byte> ReadId(scoped ref ReadOnlySpan<byte> head)
    {
        int length = ReadLength(ref head);
        if (length == 0)
            return default;
        Take(ref head, sizeof(int));
        return Take(ref head, length);
    }

    private static int ReadLength(scoped ref ReadOnlySpan<byte> head)
    {
        int bytes = head.IsEmpty ? int.MaxValue : BitOperations.TrailingZeroCount(head[0] | 0x100) + 1;
        if (bytes > LengthBytesMax)
            throw Unreadable();
        Span<byte> whole = stackalloc byte[sizeof(ulong)];
        whole.Clear();
        Take(ref head, bytes).CopyTo(whole);
        ulong length = BinaryPrimitives.ReadUInt64LittleEndian(whole) >> bytes;
        return length <= int.MaxValue ? (int)length : throw Unreadable();
    }

    private static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> head, int count)
    {
        if (count > head.Length)
            throw Unreadable();
        ReadOnlySpan<byte> taken = head[..count];
        head = head[count..];
        return taken;
    }

    /// <summary>Returns the exception for a malformed message.</summary>
    public static InvalidDataException Unreadable() => new("its messages are not in the Orleans 10 format");
}
