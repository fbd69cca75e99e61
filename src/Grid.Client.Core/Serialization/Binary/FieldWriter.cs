using System.Buffers;
using System.Buffers.Binary;
using System.Numerics;

namespace Grid.Client.Serialization.Binary;

/// <summary>The upper three bits of a field's header in the Orleans format.</summary>
internal enum WireType : byte
{
    VarInt = 0x00,
    Object = 0x20,
    LengthPrefixed = 0x40,
    Fixed32 = 0x60,
    Fixed64 = 0x80,
    Reference = 0xC0,
    End = 0xE0,
}

/// <summary>Writes the fields of one value in the Orleans format.</summary>
internal struct FieldWriter(IBufferWriter<byte> destination)
{
    /// <summary>The bit of a header that is followed by the number of a well-known type.</summary>
    public const byte HasTypeNumber = 0x08;

    /// <summary>A reference names an earlier field by its position, from 1.</summary>
    private uint _fields;
    private Dictionary<object, uint>? _positions;

    /// <summary>The difference between the IDs of the next field and the previous one.</summary>
    public byte NextIdDelta { get; set; }

    /// <summary>The number of the next field's type, or 0 if that is the declared type.</summary>
    public byte NextTypeNumber { get; set; }

    public void BeginObject() => WriteHeader(WireType.Object);

    public readonly void EndObject() => destination.Write([(byte)WireType.End]);

    public void WriteNull() => WriteVarInt(WireType.Reference, 0);

    /// <summary>Writes null or an instance that was written before. Otherwise, the next field must be the instance.</summary>
    public bool TryWriteReference(object? value)
    {
        uint position = 0;
        if (value is not null && !(_positions ??= new(ReferenceEqualityComparer.Instance)).TryGetValue(value, out position))
        {
            _positions.Add(value, _fields + 1);
            return false;
        }

        WriteVarInt(WireType.Reference, position);
        return true;
    }

    public void WriteSigned(long value)
    {
        long varIntLimit = value == (int)value ? 1L << 20 : 1L << 48;
        if (value > -varIntLimit && value < varIntLimit)
            WriteVarInt(WireType.VarInt, (ulong)((value << 1) ^ (value >> 63)));
        else if (value == (int)value)
            WriteFixed32((int)value);
        else
            WriteFixed64(value);
    }

    public void WriteUnsigned(ulong value)
    {
        if (value is < 1 << 21 or (> uint.MaxValue and < 1UL << 49))
            WriteVarInt(WireType.VarInt, value);
        else if (value <= uint.MaxValue)
            WriteFixed32((int)value);
        else
            WriteFixed64((long)value);
    }

    public void WriteFixed32(int value)
    {
        WriteHeader(WireType.Fixed32);
        BinaryPrimitives.WriteInt32LittleEndian(destination.GetSpan(sizeof(int)), value);
        destination.Advance(sizeof(int));
    }

    public void WriteFixed64(long value)
    {
        WriteHeader(WireType.Fixed64);
        BinaryPrimitives.WriteInt64LittleEndian(destination.GetSpan(sizeof(long)), value);
        destination.Advance(sizeof(long));
    }

    public void WriteBytes(scoped ReadOnlySpan<byte> bytes)
    {
        WriteVarInt(WireType.LengthPrefixed, (ulong)bytes.Length);
        destination.Write(bytes);
    }

    private void WriteHeader(WireType wire)
    {
        destination.Write([(byte)((byte)wire | NextIdDelta | (NextTypeNumber == 0 ? 0 : HasTypeNumber))]);
        if (NextTypeNumber != 0)
            AppendVarInt(NextTypeNumber);
        NextIdDelta = 0;
        NextTypeNumber = 0;
        _fields++;
    }

    private void WriteVarInt(WireType wire, ulong value)
    {
        WriteHeader(wire);
        AppendVarInt(value);
    }

    /// <summary>The trailing zero bits of the first byte count the further bytes. The value has at most 56 bits.</summary>
    private readonly void AppendVarInt(ulong value)
    {
        int further = BitOperations.Log2(value) / 7;
        BinaryPrimitives.WriteUInt64LittleEndian(destination.GetSpan(sizeof(ulong)), ((value << 1) + 1) << further);
        destination.Advance(further + 1);
    }
}
