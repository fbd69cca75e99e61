using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>The type of a <see cref="QueryValue"/>. The numbers are stored.</summary>
internal enum ValueKind : byte
{
    Null = 0,
    Boolean,
    Integer,
    Decimal,
    Double,
    Single,
    Time,
    Instant,
    Duration,
    Guid,

    /// <summary>UTF-8 text. This and the following kinds refer to bytes.</summary>
    Text,

    /// <summary>JSON other than null.</summary>
    Json,

    /// <summary>A concatenation of ordered keys.</summary>
    Key,
}

/// <summary>A constant of a query, or the result of a term. The default is null.</summary>
internal readonly struct QueryValue
{
    /// <summary>Marks a local time whose offset is known, which tells the two occurrences of a repeated hour apart.</summary>
    private const int HasOffsetFlag = 4;

    private readonly byte[]? _bytes;
    private readonly long _low;
    private readonly long _high;

    private QueryValue(ValueKind kind, long low, long high = 0, byte[]? bytes = null) => (Kind, _low, _high, _bytes) = (kind, low, high, bytes);

    public ValueKind Kind { get; }

    public bool IsNull => Kind == ValueKind.Null;

    public bool IsTrue => Kind == ValueKind.Boolean && _low != 0;

    public bool IsNumber => Kind is >= ValueKind.Integer and <= ValueKind.Single;

    public bool IsFloatingPoint => Kind is ValueKind.Double or ValueKind.Single;

    /// <summary>An integer, or the ticks of a time or duration. For an instant, they are in UTC.</summary>
    public long Int64 => _low;

    public double Double => IsFloatingPoint ? BitConverter.Int64BitsToDouble(_low) : Kind == ValueKind.Decimal ? (double)Decimal : _low;

    /// <exception cref="OverflowException">A floating-point value is out of range.</exception>
    public decimal Decimal => Kind switch
    {
        ValueKind.Decimal => new decimal((int)_low, (int)(_low >> 32), (int)_high, _high < 0, (byte)(_high >> 48)),
        ValueKind.Double => (decimal)Double,
        ValueKind.Single => (decimal)(float)Double,
        _ => _low,
    };

    public Guid Guid => Unsafe.BitCast<Int128, Guid>(new Int128((ulong)_high, (ulong)_low));

    public DateTimeKind TimeKind => (DateTimeKind)(_high & 3);

    /// <summary>The offset in minutes of an instant, or of a local time that was read with one.</summary>
    public int? Offset => (_high & HasOffsetFlag) == 0 ? null : (int)(_high >> 8);

    /// <summary>The ticks of a time or duration, or of an instant at its own offset.</summary>
    public long ClockTicks => Kind == ValueKind.Instant ? _low + ((_high >> 8) * TimeSpan.TicksPerMinute) : _low;

    public ReadOnlySpan<byte> Bytes => _bytes is null ? default : _bytes.AsSpan((int)_low, (int)_high);

    public static QueryValue Of(bool value) => new(ValueKind.Boolean, value ? 1 : 0);

    public static QueryValue Of(long value) => new(ValueKind.Integer, value);

    public static QueryValue Of(double value) => new(ValueKind.Double, BitConverter.DoubleToInt64Bits(value));

    public static QueryValue Of(float value) => new(ValueKind.Single, BitConverter.DoubleToInt64Bits(value));

    public static QueryValue Of(decimal value)
    {
        Span<int> bits = stackalloc int[4];
        decimal.GetBits(value, bits);
        return new(ValueKind.Decimal, (uint)bits[0] | ((long)bits[1] << 32), (uint)bits[2] | ((long)bits[3] << 32));
    }

    public static QueryValue Of(Guid value)
    {
        Int128 bits = Unsafe.BitCast<Guid, Int128>(value);
        return new(ValueKind.Guid, (long)bits, (long)(bits >> 64));
    }

    public static QueryValue Of(string value) => Of(ValueKind.Text, Encoding.UTF8.GetBytes(value));

    public static QueryValue Of(ValueKind kind, ArraySegment<byte> bytes) => new(kind, bytes.Offset, bytes.Count, bytes.Array);

    public static QueryValue Time(long ticks, DateTimeKind kind) => new(ValueKind.Time, ticks, (long)kind);

    public static QueryValue LocalTime(long ticks, int offset) =>
        new(ValueKind.Time, ticks, (long)DateTimeKind.Local | HasOffsetFlag | ((long)offset << 8));

    public static QueryValue Instant(long utcTicks, int offset) => new(ValueKind.Instant, utcTicks, HasOffsetFlag | ((long)offset << 8));

    public static QueryValue Duration(long ticks) => new(ValueKind.Duration, ticks);

    /// <summary>Returns the default value of the value type that a field type stands for.</summary>
    public static QueryValue ZeroOf(FieldType type) => type switch
    {
        FieldType.Json => Of(ValueKind.Json, Array.Empty<byte>()),
        FieldType.Text => Of("\0"),
        FieldType.Boolean => Of(false),
        FieldType.Time => Time(0, DateTimeKind.Unspecified),
        FieldType.Instant => Instant(0, 0),
        FieldType.Duration => Duration(0),
        FieldType.Guid => Of(Guid.Empty),
        FieldType.Double => Of(0d),
        FieldType.Single => Of(0f),
        _ => Of(0L),
    };

    /// <exception cref="MalformedException">The value is invalid.</exception>
    public static QueryValue Read(ref SpanReader reader)
    {
        var kind = (ValueKind)reader.ReadByte();
        QueryValue value = kind >= ValueKind.Text ? Of(kind, reader.ReadBytes().ToArray()) : new(kind, reader.ReadInt64(), reader.ReadInt64());
        return kind > ValueKind.Key || (kind == ValueKind.Decimal && (byte)(value._high >> 48) > 28)
            ? throw new MalformedException($"A value of kind {(byte)kind} is invalid or not known to this version.")
            : value;
    }

    public void Write(PooledBuffer buffer)
    {
        buffer.WriteByte((byte)Kind);
        if (Kind >= ValueKind.Text)
        {
            buffer.WriteBytes(Bytes);
            return;
        }

        buffer.WriteInt64(_low);
        buffer.WriteInt64(_high);
    }

    /// <summary>Returns a part of the bytes.</summary>
    public QueryValue Slice(int start, int length) => new(Kind, _low + start, length, _bytes);

    /// <summary>Returns the same bytes as another kind.</summary>
    public QueryValue As(ValueKind kind) => new(kind, _low, _high, _bytes);

    public bool IsIdenticalTo(in QueryValue other) =>
        Kind == other.Kind && (Kind >= ValueKind.Text ? Bytes.SequenceEqual(other.Bytes) : (_low, _high) == (other._low, other._high));

    public override string ToString() => Kind switch
    {
        ValueKind.Null => "null",
        ValueKind.Boolean => IsTrue ? "true" : "false",
        ValueKind.Decimal => FormattableString.Invariant($"{Decimal}"),
        ValueKind.Double or ValueKind.Single => FormattableString.Invariant($"{Double}"),
        ValueKind.Guid => Guid.ToString(),
        >= ValueKind.Text => $"'{Encoding.UTF8.GetString(Bytes)}'",
        _ => FormattableString.Invariant($"{_low}"),
    };
}
