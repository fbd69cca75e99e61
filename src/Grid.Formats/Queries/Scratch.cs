using System.Text;
using System.Text.Json;
using Grid.Formats.Buffers;

namespace Grid.Formats.Queries;

/// <summary>Holds the bytes of the values that are read or computed for one entry. Not thread-safe.</summary>
/// <remarks>It grows by replacing its array, so earlier values stay valid.</remarks>
internal sealed class Scratch
{
    private const int MaxRetainedBytes = 64 << 10;
    private const int MaxBytes = 256 << 20;

    private byte[] _bytes = [];
    private char[] _chars = [];

    /// <summary>The number of bytes in use. Lowering it invalidates the values that were added since.</summary>
    public int Length { get; set; }

    public void Clear()
    {
        Length = 0;
        if (_bytes.Length > MaxRetainedBytes || _chars.Length > MaxRetainedBytes)
            (_bytes, _chars) = ([], []);
    }

    /// <summary>Returns room for the next value, which <see cref="Commit"/> completes.</summary>
    /// <exception cref="EvaluationException">The entry's values are too large.</exception>
    public Span<byte> Reserve(long count)
    {
        if (Length + count > MaxBytes)
            throw new EvaluationException($"it needs more than {MaxBytes >> 20} MiB of intermediate values");
        if (Length + count > _bytes.Length)
        {
            int length = (int)Math.Clamp(2 * (Length + count), 512, MaxBytes);
            CallMemory.Check(length);
            _bytes = GC.AllocateUninitializedArray<byte>(length);
        }

        return _bytes.AsSpan(Length);
    }

    public QueryValue Commit(ValueKind kind, int count)
    {
        Length += count;
        return QueryValue.Of(kind, new ArraySegment<byte>(_bytes, Length - count, count));
    }

    public QueryValue Add(ValueKind kind, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Reserve(bytes.Length));
        return Commit(kind, bytes.Length);
    }

    public QueryValue Add(ReadOnlySpan<char> text) => Commit(ValueKind.Text, Encoding.UTF8.GetBytes(text, Reserve(3L * text.Length)));

    /// <summary>Adds the text of a JSON string that is given without its quotes.</summary>
    /// <exception cref="EvaluationException">An escape sequence is invalid.</exception>
    public QueryValue AddUnescaped(ReadOnlySpan<byte> escaped)
    {
        Span<byte> room = Reserve((2L * escaped.Length) + 2), quoted = room.Slice(escaped.Length, escaped.Length + 2);
        quoted[0] = quoted[^1] = (byte)'"';
        escaped.CopyTo(quoted[1..]);
        try
        {
            Utf8JsonReader reader = new(quoted);
            reader.Read();
            return Commit(ValueKind.Text, reader.CopyString(room[..escaped.Length]));
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            throw new EvaluationException("a string in it is not valid JSON or UTF-16");
        }
    }

    /// <summary>Returns text as UTF-16, and as much free room. Both are valid until the next call.</summary>
    public ReadOnlySpan<char> CharsOf(in QueryValue text, out Span<char> room)
    {
        if (_chars.Length < 2 * text.Bytes.Length)
        {
            int capacity = Math.Max(256, 2 * text.Bytes.Length);
            CallMemory.Check((long)capacity * sizeof(char));
            _chars = new char[capacity];
        }

        int length = Encoding.UTF8.GetChars(text.Bytes, _chars);
        room = _chars.AsSpan(length, length);
        return _chars.AsSpan(0, length);
    }
}

/// <summary>A term has no value for an entry. The message is a clause that says why.</summary>
internal sealed class EvaluationException(string reason) : Exception(reason);
