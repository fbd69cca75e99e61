using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Formats.Commands;

/// <summary>A command's name (index 0) and arguments, as spans into the bytes that contain them.</summary>
/// <param name="bytes">The bytes.</param>
/// <param name="ranges">The position of each argument in <paramref name="bytes"/>.</param>
internal readonly ref struct CommandArguments(ReadOnlySpan<byte> bytes, ReadOnlySpan<(int Start, int Length)> ranges)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private readonly ReadOnlySpan<(int Start, int Length)> _ranges = ranges;

    /// <summary>The number of arguments, including the name.</summary>
    public int Count => _ranges.Length;

    public ReadOnlySpan<byte> this[int index] => _bytes.Slice(_ranges[index].Start, _ranges[index].Length);

    /// <summary>Splits a command that <see cref="CommandWriter"/> encoded.</summary>
    /// <param name="encoded">The command.</param>
    /// <param name="ranges">Reusable storage, which must not change while the result is in use.</param>
    /// <exception cref="MalformedException">The command is empty or incomplete.</exception>
    public static CommandArguments Parse(ReadOnlySpan<byte> encoded, PooledList<(int Start, int Length)> ranges)
    {
        ranges.Clear();
        Split(encoded, 0, ranges);
        return new CommandArguments(encoded, ranges.Span);
    }

    /// <summary>Adds the ranges of the arguments from <paramref name="position"/> to the end of the bytes.</summary>
    /// <exception cref="MalformedException">The command is empty or incomplete.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Split(ReadOnlySpan<byte> encoded, int position, PooledList<(int Start, int Length)> ranges)
    {
        do
        {
            // A reader would keep its position in memory, so it handles only long arguments and errors.
            int length = (uint)position < (uint)encoded.Length ? encoded[position] : int.MaxValue;
            bool isShort = length < 0x80 && length < encoded.Length - position;
            (int Start, int Length) range = isShort ? (position + 1, length) : ReadRange(encoded, position);
            ranges.Add(range);
            position = range.Start + range.Length;
        }
        while (position < encoded.Length);
    }

    /// <summary>Returns whether an argument is the given ASCII keyword, ignoring case.</summary>
    public bool Is(int index, ReadOnlySpan<byte> keyword) => Ascii.EqualsIgnoreCase(this[index], keyword);

    /// <summary>Returns the arguments from <paramref name="start"/> on.</summary>
    public CommandArguments From(int start) => new(_bytes, _ranges[start..]);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (int Start, int Length) ReadRange(ReadOnlySpan<byte> encoded, int position)
    {
        SpanReader reader = new(encoded);
        reader.Read(position);
        int length = reader.ReadBytes().Length;
        return (reader.Position - length, length);
    }
}
