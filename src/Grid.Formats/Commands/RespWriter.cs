using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Buffers;

namespace Grid.Formats.Commands;

/// <summary>Writes replies in the Redis serialization protocol. In RESP2, each RESP3 type is written as its usual substitute.</summary>
/// <param name="buffer">The destination. The caller keeps ownership.</param>
/// <param name="isResp3">True for RESP3, false for RESP2.</param>
/// <param name="maxBytes">The buffer length beyond which writing throws <see cref="ReplyTooLargeException"/>.</param>
internal readonly struct RespWriter(PooledBuffer buffer, bool isResp3, int maxBytes = RespWriter.MaxReplyBytes)
{
    /// <summary>The default size limit: the largest value, with a margin for its framing.</summary>
    public const int MaxReplyBytes = (64 << 20) + 1024;

    private const int MaxHeaderLength = 24;
    private const int MaxBulkNumberLength = 27;

    public PooledBuffer Buffer => buffer;

    public bool IsResp3 => isResp3;

    public void Ok() => Raw("+OK\r\n"u8);

    /// <summary>Writes a simple string, which must not contain line breaks.</summary>
    public void Status(ReadOnlySpan<byte> text) => Line((byte)'+', text);

    /// <summary>Writes an error. The message starts with its code, such as <c>ERR</c>. Line breaks become spaces.</summary>
    public void Error(string message) => Line((byte)'-', Encoding.UTF8.GetBytes(message.Replace('\r', ' ').Replace('\n', ' ')));

    public void Integer(long number) => Header((byte)':', number);

    /// <summary>Writes 1 or 0.</summary>
    public void Integer(bool condition) => Raw(condition ? ":1\r\n"u8 : ":0\r\n"u8);

    public void Bulk(ReadOnlySpan<byte> value)
    {
        Span<byte> span = Reserve(MaxHeaderLength + value.Length + 2);
        int at = WriteHeader(span, (byte)'$', value.Length);
        if (value.Length is >= sizeof(ulong) and <= 2 * sizeof(ulong))
        {
            // Two overlapping words are faster than a call, and most elements are this short.
            value[..sizeof(ulong)].CopyTo(span[at..]);
            value.Slice(value.Length - sizeof(ulong), sizeof(ulong)).CopyTo(span[(at + value.Length - sizeof(ulong))..]);
        }
        else
        {
            value.CopyTo(span[at..]);
        }

        "\r\n"u8.CopyTo(span[(at + value.Length)..]);
        buffer.Advance(at + value.Length + 2);
    }

    /// <summary>Writes UTF-8 text as a bulk string.</summary>
    public void Bulk(string text) => Bulk(Encoding.UTF8.GetBytes(text));

    /// <summary>Writes a number as a bulk string.</summary>
    public void Bulk(long number)
    {
        // The digits are written in place, after a length of one or two digits.
        Span<byte> span = Reserve(MaxBulkNumberLength);
        int start = number is > -100_000_000 and < 1_000_000_000 ? "$9\r\n"u8.Length : "$10\r\n"u8.Length;
        span[start] = (byte)'-';
        int end = number < 0 ? DecimalDigits.Write(0 - (ulong)number, span, start + 1) : DecimalDigits.Write((ulong)number, span, start);
        span[0] = (byte)'$';
        WriteShortNumber(span, (uint)(end - start));
        "\r\n"u8.CopyTo(span[end..]);
        buffer.Advance(end + 2);
    }

    public void Double(double number) => Double(NumberText.Format(number, stackalloc byte[NumberText.MaxLength]));

    /// <summary>Writes a floating-point number that is already formatted.</summary>
    public void Double(ReadOnlySpan<byte> text)
    {
        if (isResp3)
            Line((byte)',', text);
        else
            Bulk(text);
    }

    /// <summary>Writes a missing string.</summary>
    public void Null() => Raw(isResp3 ? "_\r\n"u8 : "$-1\r\n"u8);

    /// <summary>Writes a missing array.</summary>
    public void NullArray() => Raw(isResp3 ? "_\r\n"u8 : "*-1\r\n"u8);

    /// <summary>Starts an array of <paramref name="count"/> elements.</summary>
    public void Array(long count) => Header((byte)'*', count);

    /// <summary>Starts a set of <paramref name="count"/> elements.</summary>
    public void Set(long count) => Header(isResp3 ? (byte)'~' : (byte)'*', count);

    /// <summary>Starts a map of <paramref name="pairs"/> keys, each followed by its value.</summary>
    public void Map(long pairs) => Header(isResp3 ? (byte)'%' : (byte)'*', isResp3 ? pairs : 2 * pairs);

    /// <summary>Starts an out-of-band message of <paramref name="count"/> elements.</summary>
    public void Push(long count) => Header(isResp3 ? (byte)'>' : (byte)'*', count);

    /// <summary>Starts an array whose length is not known yet. Pass the result to <see cref="EndArray"/> or <see cref="EndMap"/>.</summary>
    public int BeginAggregate() => buffer.Length;

    public void EndArray(int start, long count) => InsertHeader(start, (byte)'*', count);

    public void EndMap(int start, long pairs) => InsertHeader(start, isResp3 ? (byte)'%' : (byte)'*', isResp3 ? pairs : 2 * pairs);

    /// <summary>Appends bytes that are already encoded.</summary>
    public void Raw(ReadOnlySpan<byte> encoded)
    {
        encoded.CopyTo(Reserve(encoded.Length));
        buffer.Advance(encoded.Length);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteHeader(Span<byte> destination, byte type, long number)
    {
        destination[0] = type;
        return (ulong)number < 100 ? WriteShortNumber(destination, (uint)number) : WriteNumber(destination, number);
    }

    /// <summary>Completes a header with one or two digits, which most lengths have.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int WriteShortNumber(Span<byte> destination, uint number)
    {
        int last = number < 10 ? 1 : 2;
        destination[1] = (byte)('0' + (number / 10));
        destination[last] = (byte)('0' + (number % 10));
        "\r\n"u8.CopyTo(destination[(last + 1)..]);
        return last + 3;
    }

    private static int WriteNumber(Span<byte> destination, long number)
    {
        int length = 1 + NumberText.Format(number, destination[1..]).Length;
        "\r\n"u8.CopyTo(destination[length..]);
        return length + 2;
    }

    private void Header(byte type, long number) => buffer.Advance(WriteHeader(Reserve(MaxHeaderLength), type, number));

    private void InsertHeader(int start, byte type, long number)
    {
        Span<byte> header = stackalloc byte[MaxHeaderLength];
        header = header[..WriteHeader(header, type, number)];
        Raw(header);
        Span<byte> aggregate = buffer.WritableSpan[start..];
        aggregate[..^header.Length].CopyTo(aggregate[header.Length..]);
        header.CopyTo(aggregate);
    }

    private void Line(byte type, ReadOnlySpan<byte> text)
    {
        Span<byte> span = Reserve(text.Length + 3);
        span[0] = type;
        text.CopyTo(span[1..]);
        "\r\n"u8.CopyTo(span[(1 + text.Length)..]);
        buffer.Advance(text.Length + 3);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> Reserve(int length)
    {
        if (length > maxBytes - buffer.Length)
            ThrowTooLarge();
        return buffer.GetSpan(length);

        static void ThrowTooLarge() => throw new ReplyTooLargeException();
    }
}

/// <summary>Thrown when a reply exceeds the limit of its <see cref="RespWriter"/>.</summary>
internal sealed class ReplyTooLargeException() : Exception("The reply is too large.");
