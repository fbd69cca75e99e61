using System.Numerics;
using System.Runtime.InteropServices;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Strings;

/// <summary>Commands that treat a string as bits. Bit 0 is the most significant bit of the first byte.</summary>
internal static class BitCommands
{
    private const long MaxOffset = uint.MaxValue;

    /// <summary>The bytes that a bulk operation handles in one step of <see cref="Transaction.Spend"/>.</summary>
    private const int BytesPerStep = 64;

    /// <summary>A search reads ever larger parts, so that it fetches little more of another shard's string than it needs.</summary>
    private const int FirstSearchedBits = 8 << 12;
    private const int SearchGrowth = 16;

    private enum Operator
    {
        And,
        Or,
        Xor,
        Not,

        /// <summary>The bits of the first key that no other has.</summary>
        Diff,

        /// <summary>The bits of the other keys that the first lacks.</summary>
        Diff1,

        /// <summary>The bits of the first key that another has too.</summary>
        AndOr,

        /// <summary>The bits that exactly one key has.</summary>
        One,
    }

    public static CommandSpec[] All =>
    [
        new("GETBIT", 3, KeyAccess.Read, GetBit),
        new("SETBIT", 4, KeyAccess.Read | KeyAccess.Write, SetBit),
        new("BITCOUNT", -2, KeyAccess.Read, Count),
        new("BITPOS", -3, KeyAccess.Read, Position),
        new("BITOP", -4, KeyAccess.Read | KeyAccess.Write, Combine) { Keys = (2, -1, 1) },
        new("BITFIELD", -2, KeyAccess.Read | KeyAccess.Write, static (c, a) => BitField.Run(c, a, isReadOnly: false)),
        new("BITFIELD_RO", -2, KeyAccess.Read, static (c, a) => BitField.Run(c, a, isReadOnly: true)),
    ];

    /// <summary>Parses a position, and returns it as a bit offset.</summary>
    /// <param name="text">The position.</param>
    /// <param name="unit">The number of bits for each position.</param>
    public static long ParseOffset(ReadOnlySpan<byte> text, int unit = 1) =>
        NumberText.TryParse(text, out long position) && position >= 0 && position <= MaxOffset / unit
            ? position * unit
            : throw new CommandException("ERR bit offset is not an integer or out of range");

    /// <summary>Returns a bit. Those beyond the end are clear.</summary>
    public static bool IsSet(ReadOnlySpan<byte> value, long offset) =>
        offset >> 3 < value.Length && (value[(int)(offset >> 3)] & MaskOf(offset)) != 0;

    public static void Write(Span<byte> value, long offset, bool isSet)
    {
        ref byte target = ref value[(int)(offset >> 3)];
        target = (byte)(isSet ? target | MaskOf(offset) : target & ~MaskOf(offset));
    }

    private static int MaskOf(long offset) => 0x80 >> (int)(offset & 7);

    private static void GetBit(CommandContext context, CommandArguments arguments)
    {
        long offset = ParseOffset(arguments[2]);
        context.Reply.Integer(IsSet(context.Open(arguments[1]).ReadString(offset >> 3, 1), offset & 7));
    }

    private static void SetBit(CommandContext context, CommandArguments arguments)
    {
        long offset = ParseOffset(arguments[2]);
        if (arguments[3] is not [(byte)'0' or (byte)'1'])
            throw new CommandException("ERR bit is not an integer or out of range");
        Entry entry = context.Open(arguments[1]);
        ReadOnlySpan<byte> old = entry.ReadString(offset >> 3, 1);
        bool wasSet = IsSet(old, offset & 7), sets = arguments[3][0] == '1';
        context.Reply.Integer(wasSet);
        if (wasSet == sets && !old.IsEmpty)
            return;
        Span<byte> changed = [old.IsEmpty ? (byte)0 : old[0]];
        Write(changed, offset & 7, sets);
        StringCommands.Overwrite(context, entry, offset >> 3, changed);
    }

    private static void Count(CommandContext context, CommandArguments arguments)
    {
        BitRange range = BitRange.Parse(arguments, 2);
        Entry entry = context.Open(arguments[1]);
        (long start, long end) = range.Start < 0 && range.Start > range.End ? (0, 0) : range.Resolve(entry.StringLength);
        ReadOnlySpan<byte> value = ReadBits(entry, ref start, ref end);
        context.Transaction.Spend((end - start) / 8 / BytesPerStep);
        long count = 0;
        for (; start < end && start % 8 != 0; start++)
            count += IsSet(value, start) ? 1 : 0;
        ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(value[(int)(start / 8)..(int)(end / 8)]);
        foreach (ulong word in words)
            count += BitOperations.PopCount(word);
        for (start += 64L * words.Length; start < end; start++)
            count += IsSet(value, start) ? 1 : 0;
        context.Reply.Integer(count);
    }

    private static void Position(CommandContext context, CommandArguments arguments)
    {
        bool seeksSet = arguments.Integer(2) switch
        {
            0 => false,
            1 => true,
            _ => throw new CommandException("ERR The bit argument must be 1 or 0."),
        };
        BitRange range = BitRange.Parse(arguments, 3);
        Entry entry = context.Open(arguments[1]);
        (long start, long end) = range.Resolve(entry.StringLength);
        if (!entry.Exists)
        {
            context.Reply.Integer(seeksSet ? -1 : 0);
            return;
        }

        long offset = start;
        for (long bits = FirstSearchedBits; offset < end; bits *= SearchGrowth)
        {
            long partEnd = Math.Min(end, offset + bits);
            offset += CountLeading(entry, offset, partEnd, seeksSet);
            if (offset < partEnd)
                break;
        }

        // Without an explicit end, the string counts as followed by clear bits.
        context.Transaction.Spend((offset - start) / 8 / BytesPerStep);
        context.Reply.Integer(offset < end || (start < end && !seeksSet && arguments.Count < 5) ? offset : -1);
    }

    /// <summary>Returns the bytes of a range of bits, and makes the range relative to them. A miss leaves it empty.</summary>
    private static ReadOnlySpan<byte> ReadBits(Entry entry, scoped ref long start, scoped ref long end)
    {
        long first = start / 8;
        ReadOnlySpan<byte> bytes = entry.ReadString(first, ((end + 7) / 8) - first);
        end = Math.Min(end - (8 * first), 8L * bytes.Length);
        start = Math.Min(start % 8, end);
        return bytes;
    }

    /// <summary>Returns the number of bits in a range that precede the first one with the sought value.</summary>
    private static long CountLeading(Entry entry, long start, long end, bool seeksSet)
    {
        ReadOnlySpan<byte> value = ReadBits(entry, ref start, ref end);
        long offset = start;
        while (offset < end && IsSet(value, offset) != seeksSet)
        {
            if (++offset % 8 != 0)
                continue;
            int skipped = value[(int)(offset / 8)..(int)((end + 7) / 8)].IndexOfAnyExcept(seeksSet ? byte.MinValue : byte.MaxValue);
            offset = skipped < 0 ? end : offset + (8L * skipped);
        }

        return offset - start;
    }

    private static void Combine(CommandContext context, CommandArguments arguments)
    {
        Operator operation = ParseOperator(arguments);
        bool comparesFirst = operation is Operator.Diff or Operator.Diff1 or Operator.AndOr;
        if (comparesFirst && arguments.Count < 5)
            throw new CommandException($"ERR BITOP {operation.ToString().ToUpperInvariant()} must be called with at least two source keys.");
        if (operation == Operator.Not && arguments.Count != 4)
            throw new CommandException("ERR BITOP NOT must be called with a single source key.");
        Entry destination = context.Open(arguments[2]);
        int length = 0;
        for (int i = 3; i < arguments.Count; i++)
            length = Math.Max(length, StringCommands.ValueOf(context.Open(arguments[i])).Length);
        context.Transaction.Spend((long)length * (arguments.Count - 3) / BytesPerStep);

        // NOT is XOR with all ones.
        Span<byte> result = context.Transaction.Scratch.Filled(length, operation is Operator.And or Operator.Not ? byte.MaxValue : byte.MinValue);
        if (operation == Operator.One)
            KeepSingleBits(context, arguments.From(3), result);
        else if (comparesFirst)
            CompareFirst(context, operation, arguments.From(3), result);
        else
            ApplyAll(context, operation, arguments.From(3), result);
        if (length == 0)
            destination.Delete();
        else
            destination.SetString(result);
        context.Reply.Integer(length);
    }

    private static Operator ParseOperator(CommandArguments arguments) =>
        arguments.Is(1, "AND"u8) ? Operator.And
        : arguments.Is(1, "OR"u8) ? Operator.Or
        : arguments.Is(1, "DIFF"u8) ? Operator.Diff
        : arguments.Is(1, "DIFF1"u8) ? Operator.Diff1
        : arguments.Is(1, "ANDOR"u8) ? Operator.AndOr
        : arguments.Is(1, "ONE"u8) ? Operator.One
        : arguments.Choice(1, "XOR"u8, "NOT"u8) ? Operator.Xor : Operator.Not;

    private static void ApplyAll(CommandContext context, Operator operation, CommandArguments keys, Span<byte> result)
    {
        for (int i = 0; i < keys.Count; i++)
            Apply(operation, result, StringCommands.ValueOf(context.Open(keys[i])));
    }

    /// <summary>Combines the first key with the union of the others.</summary>
    private static void CompareFirst(CommandContext context, Operator operation, CommandArguments keys, Span<byte> result)
    {
        ApplyAll(context, Operator.Or, keys.From(1), result);
        ReadOnlySpan<byte> first = StringCommands.ValueOf(context.Open(keys[0]));
        Apply(operation, result, first);
        if (operation != Operator.Diff1)
            result[first.Length..].Clear();
    }

    private static void KeepSingleBits(CommandContext context, CommandArguments keys, Span<byte> result)
    {
        Span<byte> repeated = context.Transaction.Scratch.Key(result.Length)[..result.Length];
        repeated.Clear();
        for (int i = 0; i < keys.Count; i++)
        {
            ReadOnlySpan<byte> source = StringCommands.ValueOf(context.Open(keys[i]));
            for (int at = 0; at < source.Length; at++)
                repeated[at] |= (byte)(result[at] & source[at]);
            Apply(Operator.Or, result, source);
        }

        Apply(Operator.Xor, result, repeated);
    }

    private static void Apply(Operator operation, Span<byte> result, ReadOnlySpan<byte> source)
    {
        int whole = source.Length - (source.Length % sizeof(ulong));
        Apply(operation, MemoryMarshal.Cast<byte, ulong>(result), MemoryMarshal.Cast<byte, ulong>(source));
        Apply<byte>(operation, result[whole..], source[whole..]);
        if (operation == Operator.And)
            result[source.Length..].Clear();
    }

    private static void Apply<T>(Operator operation, Span<T> result, ReadOnlySpan<T> source)
        where T : IBitwiseOperators<T, T, T>
    {
        for (int i = 0; i < source.Length; i++)
        {
            result[i] = operation switch
            {
                Operator.And or Operator.AndOr => result[i] & source[i],
                Operator.Diff => source[i] & ~result[i],
                Operator.Diff1 => result[i] & ~source[i],
                Operator.Or => result[i] | source[i],
                _ => result[i] ^ source[i],
            };
        }
    }

    /// <summary>The arguments <c>[start [end [BYTE | BIT]]]</c>.</summary>
    private readonly record struct BitRange(long Start, long End, bool IsInBits)
    {
        public static BitRange Parse(CommandArguments arguments, int index) => arguments.Count > index + 3
            ? throw CommandException.Syntax()
            : new BitRange(
                arguments.Count > index ? arguments.Integer(index) : 0,
                IsInBits: arguments.Count > index + 2 && arguments.Choice(index + 2, "BIT"u8, "BYTE"u8),
                End: arguments.Count > index + 1 ? arguments.Integer(index + 1) : -1);

        /// <summary>Returns the offsets of the first bit and of the bit after the last.</summary>
        public (long Start, long End) Resolve(int bytes)
        {
            int unit = IsInBits ? 1 : 8;
            (long first, long count) = StringCommands.ToRange(Start, End, 8L * bytes / unit);
            return (first * unit, (first + count) * unit);
        }
    }
}
