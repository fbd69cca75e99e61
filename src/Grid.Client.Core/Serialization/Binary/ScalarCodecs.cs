using System.Buffers.Binary;
using System.Numerics;

namespace Grid.Client.Serialization.Binary;

/// <summary>The codec of a value type, which can also write and read without boxing.</summary>
internal sealed class ScalarCodec<T>(ScalarCodec<T>.Writer write, ScalarCodec<T>.Reader read) : FieldCodec
{
    public delegate void Writer(ref FieldWriter writer, T value);

    public delegate T Reader(ref FieldReader reader);

    public void WriteValue(ref FieldWriter writer, T value) => write(ref writer, value);

    public T ReadValue(ref FieldReader reader) => read(ref reader);

    public override void Write(ref FieldWriter writer, object? value) => write(ref writer, (T)value!);

    public override object? Read(ref FieldReader reader) => read(ref reader);
}

/// <summary>The Orleans format of numbers, dates and times. Like Orleans, it reads a number that was written with another width.</summary>
internal static class ScalarCodecs
{
    private const int WideBytes = 16;

    public static FieldCodec? Find(Type type) => Type.GetTypeCode(type) switch
    {
        TypeCode.Boolean => Of<bool>(static (ref to, value) => to.WriteUnsigned(value ? 1u : 0u), static (ref r) => r.ReadUnsigned() != 0),
        TypeCode.Char => Unsigned<char>(),
        TypeCode.SByte => Signed<sbyte>(),
        TypeCode.Byte => Unsigned<byte>(),
        TypeCode.Int16 => Signed<short>(),
        TypeCode.UInt16 => Unsigned<ushort>(),
        TypeCode.Int32 => Signed<int>(),
        TypeCode.UInt32 => Unsigned<uint>(),
        TypeCode.Int64 => Signed<long>(),
        TypeCode.UInt64 => Unsigned<ulong>(),
        TypeCode.Single => Of<float>(static (ref to, value) => to.WriteFixed32(BitConverter.SingleToInt32Bits(value)), ReadReal<float>),
        TypeCode.Double => Of<double>(static (ref to, value) => to.WriteFixed64(BitConverter.DoubleToInt64Bits(value)), ReadReal<double>),
        TypeCode.Decimal => Of<decimal>(WriteDecimal, ReadReal<decimal>),
        TypeCode.DateTime => Of<DateTime>(
            static (ref to, value) => to.WriteFixed64(value.ToBinary()), static (ref from) => DateTime.FromBinary(from.ReadFixed64())),
        _ when type == typeof(DateTimeOffset) => Of<DateTimeOffset>(WriteDateTimeOffset, ReadDateTimeOffset),
        _ when type == typeof(DateOnly) => Of<DateOnly>(
            static (ref to, value) => to.WriteFixed32(value.DayNumber), static (ref from) => DateOnly.FromDayNumber(from.ReadFixed32())),
        _ when type == typeof(TimeOnly) =>
            Of<TimeOnly>(static (ref to, value) => to.WriteFixed64(value.Ticks), static (ref from) => new(from.ReadFixed64())),
        _ when type == typeof(TimeSpan) =>
            Of<TimeSpan>(static (ref to, value) => to.WriteFixed64(value.Ticks), static (ref from) => new(from.ReadFixed64())),
        _ when type == typeof(Guid) =>
            Of<Guid>(static (ref to, value) => to.WriteBytes(value.ToByteArray()), static (ref from) => new(from.ReadBytes(WideBytes))),
        _ when type == typeof(Half) =>
            Of<Half>(static (ref to, value) => to.WriteUnsigned(BitConverter.HalfToUInt16Bits(value)), ReadReal<Half>),
        _ when type == typeof(Int128) => Of<Int128>(WriteInt128, static (ref from) =>
            from.Wire == WireType.LengthPrefixed ? BinaryPrimitives.ReadInt128LittleEndian(from.ReadBytes(WideBytes)) : from.ReadSigned()),
        _ when type == typeof(UInt128) => Of<UInt128>(WriteUInt128, static (ref from) => from.Wire == WireType.LengthPrefixed
            ? BinaryPrimitives.ReadUInt128LittleEndian(from.ReadBytes(WideBytes))
            : from.ReadUnsigned()),
        _ when type == typeof(BigInteger) =>
            Of<BigInteger>(static (ref to, value) => to.WriteBytes(value.ToByteArray()), static (ref from) => new(from.ReadBytes())),
        _ => null,
    };

    private static ScalarCodec<T> Of<T>(ScalarCodec<T>.Writer write, ScalarCodec<T>.Reader read) => new(write, read);

    private static ScalarCodec<T> Signed<T>()
        where T : IBinaryInteger<T> =>
        new(static (ref to, value) => to.WriteSigned(long.CreateChecked(value)), static (ref from) => T.CreateChecked(from.ReadSigned()));

    private static ScalarCodec<T> Unsigned<T>()
        where T : IBinaryInteger<T> => new(
            static (ref to, value) => to.WriteUnsigned(ulong.CreateChecked(value)),
            static (ref from) => T.CreateChecked(from.ReadUnsigned()));

    private static T ReadReal<T>(ref FieldReader reader)
        where T : INumberBase<T> => reader.Wire switch
        {
            WireType.VarInt => Convert<Half, T>(BitConverter.UInt16BitsToHalf(checked((ushort)reader.ReadUnsigned()))),
            WireType.Fixed32 => Convert<float, T>(BitConverter.Int32BitsToSingle(reader.ReadFixed32())),
            WireType.Fixed64 => Convert<double, T>(BitConverter.Int64BitsToDouble(reader.ReadFixed64())),
            _ => Convert<decimal, T>(ReadDecimal(reader.ReadBytes(WideBytes))),
        };

    private static T Convert<TStored, T>(TStored stored)
        where TStored : INumberBase<TStored>
        where T : INumberBase<T> => T.CreateChecked(stored) is var value && T.IsFinite(value) == TStored.IsFinite(stored)
            ? value
            : throw new OverflowException($"The stored {typeof(TStored).Name} is too large for a {typeof(T).Name}.");

    /// <summary>The flags are followed by the high, the low and the middle 32 bits.</summary>
    private static void WriteDecimal(ref FieldWriter writer, decimal value)
    {
        Span<int> bits = stackalloc int[4];
        decimal.GetBits(value, bits);
        WriteWide(ref writer, new UInt128(Join(bits[1], bits[0]), Join(bits[2], bits[3])));

        static ulong Join(int high, int low) => ((ulong)(uint)high << 32) | (uint)low;
    }

    private static decimal ReadDecimal(ReadOnlySpan<byte> bytes)
    {
        UInt128 all = BinaryPrimitives.ReadUInt128LittleEndian(bytes);
        return new decimal((ReadOnlySpan<int>)[(int)(all >> 64), (int)(all >> 96), (int)(all >> 32), (int)all]);
    }

    private static void WriteInt128(ref FieldWriter writer, Int128 value)
    {
        if (value == (long)value)
            writer.WriteSigned((long)value);
        else
            WriteWide(ref writer, (UInt128)value);
    }

    private static void WriteUInt128(ref FieldWriter writer, UInt128 value)
    {
        if (value <= ulong.MaxValue)
            writer.WriteUnsigned((ulong)value);
        else
            WriteWide(ref writer, value);
    }

    private static void WriteWide(ref FieldWriter writer, UInt128 value)
    {
        Span<byte> bytes = stackalloc byte[WideBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(bytes, value);
        writer.WriteBytes(bytes);
    }

    private static void WriteDateTimeOffset(ref FieldWriter writer, DateTimeOffset value)
    {
        writer.BeginObject();
        writer.WriteFixed64(value.DateTime.ToBinary());
        writer.NextIdDelta = 1;
        writer.WriteFixed64(value.Offset.Ticks);
        writer.EndObject();
    }

    private static DateTimeOffset ReadDateTimeOffset(ref FieldReader reader)
    {
        reader.Expect(WireType.Object);
        reader.ReadHeader();
        DateTime time = DateTime.FromBinary(reader.ReadFixed64());
        reader.ReadHeader(idDelta: 1);
        TimeSpan offset = new(reader.ReadFixed64());
        reader.EndObject();
        return new(time, offset);
    }
}
