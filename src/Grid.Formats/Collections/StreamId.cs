using System.Buffers.Binary;
using System.Buffers.Text;
using System.Globalization;
using Grid.Formats.Commands;

namespace Grid.Formats.Collections;

/// <summary>The ID of a stream entry. The high half of <paramref name="Value"/> is a time, and the low half a sequence number.</summary>
internal readonly record struct StreamId(UInt128 Value)
{
    /// <summary>The size of the binary form, which is big-endian and therefore sorts like the IDs.</summary>
    public const int Size = 16;

    /// <summary>The maximum length of the text form.</summary>
    public const int MaxTextLength = 41;

    public StreamId(ulong milliseconds, ulong sequence)
        : this(new UInt128(milliseconds, sequence))
    {
    }

    public static StreamId Min => default;

    public static StreamId Max => new(UInt128.MaxValue);

    public ulong Milliseconds => (ulong)(Value >> 64);

    public ulong Sequence => (ulong)Value;

    /// <summary>The next ID. It wraps around after <see cref="Max"/>.</summary>
    public StreamId Next => new(Value + 1);

    public static bool operator <(StreamId left, StreamId right) => left.Value < right.Value;

    public static bool operator >(StreamId left, StreamId right) => left.Value > right.Value;

    public static bool operator <=(StreamId left, StreamId right) => left.Value <= right.Value;

    public static bool operator >=(StreamId left, StreamId right) => left.Value >= right.Value;

    public static StreamId Read(ReadOnlySpan<byte> bytes) => new(BinaryPrimitives.ReadUInt128BigEndian(bytes));

    /// <summary>Parses <c>milliseconds-sequence</c>, or <c>milliseconds</c> with <paramref name="defaultSequence"/>.</summary>
    public static bool TryParse(ReadOnlySpan<byte> text, ulong defaultSequence, out StreamId id)
    {
        int dash = text.IndexOf((byte)'-');
        ulong sequence = defaultSequence;
        bool isValid = TryParsePart(dash < 0 ? text : text[..dash], out ulong milliseconds)
            && (dash < 0 || TryParsePart(text[(dash + 1)..], out sequence));
        id = new StreamId(milliseconds, sequence);
        return isValid;
    }

    public void Write(Span<byte> destination) => BinaryPrimitives.WriteUInt128BigEndian(destination, Value);

    /// <summary>Writes the text form in a buffer of <see cref="MaxTextLength"/> bytes, and returns it.</summary>
    public ReadOnlySpan<byte> Format(Span<byte> destination)
    {
        int dash = DecimalDigits.Write(Milliseconds, destination, 0);
        destination[dash] = (byte)'-';
        return destination[..DecimalDigits.Write(Sequence, destination, dash + 1)];
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Milliseconds}-{Sequence}");

    private static bool TryParsePart(ReadOnlySpan<byte> text, out ulong number) =>
        Utf8Parser.TryParse(text, out number, out int read) && read == text.Length;
}
