using System.Runtime.CompilerServices;
using Grid.Formats.Binary;

namespace Grid.Formats.Commands;

/// <summary>The type of a RESP value, which is also its first byte.</summary>
internal enum RespType : byte
{
    Status = (byte)'+',
    Error = (byte)'-',
    Integer = (byte)':',
    Bulk = (byte)'$',
    Double = (byte)',',
    Null = (byte)'_',
    Boolean = (byte)'#',
    BigNumber = (byte)'(',
    Verbatim = (byte)'=',
    Array = (byte)'*',
    Set = (byte)'~',
    Map = (byte)'%',
    Push = (byte)'>',
}

/// <summary>A scalar RESP value, or the start of an aggregate.</summary>
internal readonly ref struct RespValue(RespType type, ReadOnlySpan<byte> text, long number)
{
    /// <summary>The type. Both kinds of RESP2 null are <see cref="RespType.Null"/>.</summary>
    public RespType Type { get; } = type;

    /// <summary>The contents of a scalar.</summary>
    public ReadOnlySpan<byte> Text { get; } = text;

    /// <summary>An integer, or the length of an aggregate. A map's length is its number of pairs.</summary>
    public long Number { get; } = number;

    public bool IsNull => Type == RespType.Null;

    /// <summary>Whether the contents follow the line that has their length.</summary>
    public bool IsString => Type is RespType.Bulk or RespType.Verbatim;

    /// <summary>The number of values that follow as this aggregate's elements; 0 for a scalar.</summary>
    public long Elements => Type switch
    {
        RespType.Map => 2 * Number,
        RespType.Array or RespType.Set or RespType.Push => Number,
        _ => 0,
    };

    /// <summary>Parses the first line of a value, without its line break. A string has its length in place of its contents.</summary>
    /// <exception cref="MalformedException">The line is invalid.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static RespValue ParseLine(ReadOnlySpan<byte> line)
    {
        var type = (RespType)line[0];
        ReadOnlySpan<byte> text = line[1..];
        if (type is RespType.Status or RespType.Error or RespType.Double or RespType.Null or RespType.Boolean or RespType.BigNumber)
            return new RespValue(type, text, 0);
        bool isKnown = type
            is RespType.Bulk or RespType.Verbatim or RespType.Integer or RespType.Array or RespType.Set or RespType.Map or RespType.Push;
        if (!isKnown || !NumberText.TryParse(text, out long number))
            throw Invalid(type);
        if (type == RespType.Integer)
            return new RespValue(type, text, number);
        return number < 0 ? new RespValue(RespType.Null, [], 0) : new RespValue(type, [], number);
    }

    /// <exception cref="MalformedException">The value is not a number.</exception>
    public double ToDouble() =>
        NumberText.TryParse(Text, out double number) ? number : throw new MalformedException("A reply is not a number.");

    private static MalformedException Invalid(RespType type) =>
        new($"A reply of type {(byte)type:x2} is invalid or not known to this version.");
}

/// <summary>Reads a complete reply that <see cref="RespWriter"/> wrote. The elements of an aggregate follow it.</summary>
/// <remarks>
/// It does not use <see cref="RespScanner"/>, because its callers copy a reader to look ahead, and need each string as one span. For
/// replies that arrive in pieces, use <see cref="RespReplyCollector"/>, which shares <see cref="RespValue.ParseLine"/>.
/// </remarks>
internal ref struct RespReader(ReadOnlySpan<byte> reply)
{
    /// <summary>The bytes that have not been read.</summary>
    public ReadOnlySpan<byte> Rest { get; private set; } = reply;

    /// <exception cref="MalformedException">The reply is incomplete or invalid.</exception>
    public RespValue Read()
    {
        int end = Rest.IndexOf("\r\n"u8);
        if (end < 1)
            throw new MalformedException("A reply is incomplete.");
        RespValue value = RespValue.ParseLine(Rest[..end]);
        Rest = Rest[(end + 2)..];
        if (value.IsString)
            return ReadString(value.Type, value.Number);
        return value.Type == RespType.Integer || value.Number <= Rest.Length ? value : throw TooLong(value.Number);
    }

    /// <summary>Reads the next value with all of its elements, and returns its encoded bytes.</summary>
    /// <exception cref="MalformedException">The reply is incomplete or invalid.</exception>
    public ReadOnlySpan<byte> ReadEncoded()
    {
        ReadOnlySpan<byte> start = Rest;
        for (long pending = 1; pending > 0; pending--)
            pending += Read().Elements;
        return start[..^Rest.Length];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private RespValue ReadString(RespType type, long length)
    {
        if (length > Rest.Length - 2)
            throw TooLong(length);
        ReadOnlySpan<byte> text = Rest[..(int)length];
        Rest = Rest[((int)length + 2)..];
        return new RespValue(type, text, 0);
    }

    private readonly MalformedException TooLong(long length) =>
        new($"A reply declares a length of {length}, but only {Rest.Length} bytes remain.");
}
