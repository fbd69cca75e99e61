using System.Buffers.Binary;
using System.Numerics;

namespace Grid.Client.Serialization.Binary;

/// <summary>Reads the fields of one value in the Orleans format. Each read of a value follows <see cref="ReadHeader"/>.</summary>
internal ref struct FieldReader(ReadOnlySpan<byte> source)
{
    private const int TypeBits = 0x18;
    private const int IdBits = 0x07;

    private ReadOnlySpan<byte> _rest = source;
    private Dictionary<uint, object>? _instances;

    public WireType Wire { get; private set; }

    /// <summary>The position of the current field, from 1.</summary>
    public uint Position { get; private set; }

    public readonly bool IsAtEnd => _rest.IsEmpty;

    /// <summary>Whether the next header ends an object.</summary>
    public readonly bool IsAtEndOfObject => _rest is [(byte)WireType.End, ..];

    public static FormatException Mismatch() => new("The data is not in the Orleans format of this type.");

    /// <param name="idDelta">The expected difference between the IDs of this field and the previous one.</param>
    public void ReadHeader(int idDelta = 0)
    {
        byte header = Take(1)[0];
        Wire = (WireType)(header & ~(TypeBits | IdBits));
        Position++;
        if (Wire == WireType.End)
            throw Mismatch();
        if ((header & TypeBits) > FieldWriter.HasTypeNumber)
            throw FieldCodec.NeedsOrleans("This value, which has a derived type or a comparer,");
        if ((header & IdBits) != idDelta)
            throw Mismatch();
        if ((header & TypeBits) == FieldWriter.HasTypeNumber)
            ReadVarInt();
    }

    public readonly void Expect(WireType wire)
    {
        if (Wire != wire)
            throw Mismatch();
    }

    public void EndObject()
    {
        if (Take(1)[0] != (byte)WireType.End)
            throw Mismatch();
    }

    /// <summary>Makes an instance available to later references.</summary>
    public void Record(uint position, object instance) => (_instances ??= []).Add(position, instance);

    public object? ReadReference(Type type)
    {
        uint position = checked((uint)ReadVarInt());
        return position == 0 ? null
            : _instances?.GetValueOrDefault(position) is { } instance && instance.GetType() == type ? instance
            : throw Mismatch();
    }

    public long ReadSigned()
    {
        if (Wire != WireType.VarInt)
            return Wire == WireType.Fixed32 ? ReadFixed32() : ReadFixed64();
        ulong zigzag = ReadVarInt();
        return (long)(zigzag >> 1) ^ -(long)(zigzag & 1);
    }

    public ulong ReadUnsigned() =>
        Wire == WireType.VarInt ? ReadVarInt() : Wire == WireType.Fixed32 ? (uint)ReadFixed32() : (ulong)ReadFixed64();

    /// <summary>Reads the number of a collection's elements, each of which has at least one byte.</summary>
    public int ReadCount() => ReadUnsigned() is var count && count <= (ulong)_rest.Length ? (int)count : throw Mismatch();

    public int ReadFixed32()
    {
        Expect(WireType.Fixed32);
        return BinaryPrimitives.ReadInt32LittleEndian(Take(sizeof(int)));
    }

    public long ReadFixed64()
    {
        Expect(WireType.Fixed64);
        return BinaryPrimitives.ReadInt64LittleEndian(Take(sizeof(long)));
    }

    public ReadOnlySpan<byte> ReadBytes()
    {
        Expect(WireType.LengthPrefixed);
        return Take(ReadVarInt());
    }

    public ReadOnlySpan<byte> ReadBytes(int length) => ReadBytes() is var bytes && bytes.Length == length ? bytes : throw Mismatch();

    private ulong ReadVarInt()
    {
        if (_rest is [] or [0, ..])
            throw Mismatch();
        int length = BitOperations.TrailingZeroCount(_rest[0]) + 1;
        Span<byte> padded = stackalloc byte[sizeof(ulong)];
        Take((ulong)length).CopyTo(padded);
        return BinaryPrimitives.ReadUInt64LittleEndian(padded) >> length;
    }

    private ReadOnlySpan<byte> Take(ulong length)
    {
        if (length > (ulong)_rest.Length)
            throw Mismatch();
        ReadOnlySpan<byte> taken = _rest[..(int)length];
        _rest = _rest[(int)length..];
        return taken;
    }
}
