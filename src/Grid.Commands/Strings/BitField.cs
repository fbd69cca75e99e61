using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Strings;

/// <summary>The <c>BITFIELD</c> command, which reads and writes integers of any width at bit offsets.</summary>
internal static class BitField
{
    private enum Subcommand
    {
        Get,
        Set,
        Increment,
    }

    private enum Overflow
    {
        Wrap,
        Saturate,
        Fail,
    }

    public static void Run(CommandContext context, CommandArguments arguments, bool isReadOnly)
    {
        // The first pass validates every operation and finds the last bit that is written.
        (int count, long writtenEnd) = (0, 0);
        for (OperationReader reader = new(arguments); reader.TryRead(out Operation operation); count++)
            writtenEnd = Math.Max(writtenEnd, operation.Subcommand == Subcommand.Get ? 0 : operation.Offset + operation.Width);
        if (isReadOnly && writtenEnd > 0)
            throw new CommandException("ERR BITFIELD_RO only supports the GET subcommand");
        Entry entry = context.Open(arguments[1]);

        // The string is extended first, so that one that would be too long is an error before any write.
        if (8L * entry.StringLength < writtenEnd)
            StringCommands.Overwrite(context, entry, (writtenEnd - 1) / 8, [0]);
        context.Reply.Array(count);
        for (OperationReader reader = new(arguments); reader.TryRead(out Operation operation);)
        {
            if (Run(context, entry, operation) is { } result)
                context.Reply.Integer(result);
            else
                context.Reply.Null();
        }
    }

    /// <summary>Runs an operation on only the bytes that its field occupies.</summary>
    private static long? Run(CommandContext context, Entry entry, Operation operation)
    {
        (long first, long bit) = Math.DivRem(operation.Offset, 8);
        int length = (int)(bit + operation.Width + 7) / 8;
        ReadOnlySpan<byte> old = entry.ReadString(first, length);
        operation = operation with { Offset = bit };
        if (operation.Subcommand == Subcommand.Get)
            return operation.Read(old);
        Span<byte> field = stackalloc byte[length];
        old.CopyTo(field);
        long? result = operation.Write(field);
        if (!field.SequenceEqual(old))
            StringCommands.Overwrite(context, entry, first, field);
        return result;
    }

    private readonly record struct Operation(Subcommand Subcommand, bool IsSigned, int Width, long Offset, long Operand, Overflow Overflow)
    {
        public long Read(ReadOnlySpan<byte> value)
        {
            long bits = 0;
            for (int i = 0; i < Width; i++)
                bits = (bits << 1) | (BitCommands.IsSet(value, Offset + i) ? 1L : 0);
            return Wrap(bits);
        }

        /// <returns>The old value of a set or the new value of an increment, or null if the write failed by overflow.</returns>
        public long? Write(Span<byte> value)
        {
            long old = Read(value);
            Int128 exact = Subcommand == Subcommand.Increment ? (Int128)old + Operand : IsSigned ? Operand : (Int128)unchecked((ulong)Operand);
            Int128 max = (Int128.One << (IsSigned ? Width - 1 : Width)) - 1, clamped = Int128.Clamp(exact, IsSigned ? -max - 1 : 0, max);
            if (clamped != exact && Overflow == Overflow.Fail)
                return null;
            long result = Overflow == Overflow.Saturate ? (long)clamped : Wrap(unchecked((long)exact));
            for (int i = 0; i < Width; i++)
                BitCommands.Write(value, Offset + i, ((result >> (Width - 1 - i)) & 1) != 0);
            return Subcommand == Subcommand.Set ? old : result;
        }

        private long Wrap(long bits) => IsSigned ? bits << (64 - Width) >> (64 - Width) : bits << (64 - Width) >>> (64 - Width);
    }

    private ref struct OperationReader(CommandArguments arguments)
    {
        private readonly CommandArguments _arguments = arguments;
        private int _next = 2;
        private Overflow _overflow;

        public bool TryRead(out Operation operation)
        {
            for (; _arguments.IsOption(_next, "OVERFLOW"u8); _next += 2)
            {
                _overflow = _arguments.Is(_next + 1, "WRAP"u8) ? Overflow.Wrap
                    : _arguments.Is(_next + 1, "SAT"u8) ? Overflow.Saturate
                    : _arguments.Is(_next + 1, "FAIL"u8) ? Overflow.Fail
                    : throw new CommandException("ERR Invalid OVERFLOW type specified");
            }

            operation = default;
            if (_next == _arguments.Count)
                return false;
            Subcommand subcommand = _arguments.IsOption(_next, "GET"u8, values: 2) ? Subcommand.Get
                : _arguments.IsOption(_next, "SET"u8, values: 3) ? Subcommand.Set
                : _arguments.IsOption(_next, "INCRBY"u8, values: 3) ? Subcommand.Increment
                : throw CommandException.Syntax();
            (bool isSigned, int width) = ParseType(_arguments[_next + 1]);
            ReadOnlySpan<byte> position = _arguments[_next + 2];
            long offset = position is [(byte)'#', .. var index] ? BitCommands.ParseOffset(index, width) : BitCommands.ParseOffset(position);
            operation = new Operation(subcommand, isSigned, width, offset, subcommand == Subcommand.Get ? 0 : _arguments.Integer(_next + 3), _overflow);
            _next += subcommand == Subcommand.Get ? 3 : 4;
            return true;
        }

        private static (bool IsSigned, int Width) ParseType(ReadOnlySpan<byte> type) =>
            type is [(byte)'i' or (byte)'u', .. var digits] && NumberText.TryParse(digits, out long width)
            && width >= 1 && width <= (type[0] == 'i' ? 64 : 63)
                ? (type[0] == 'i', (int)width)
                : throw new CommandException("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
    }
}
