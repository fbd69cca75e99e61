using Grid.Commands.Strings;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands.HyperLogLogs;

/// <summary>Commands for strings in the <see cref="HyperLogLogFormat"/>. PFCOUNT is a read, so it stores no count in them.</summary>
internal static class HyperLogLogCommands
{
    /// <summary>The cost of unpacking all registers, in the steps of <see cref="Transaction.Spend"/>.</summary>
    private const int StepsPerMerge = 256;

    public static CommandSpec[] All =>
    [
        new("PFADD", -2, KeyAccess.Write, Add),
        new("PFCOUNT", -2, KeyAccess.Read, Count) { Keys = (1, -1, 1) },
        new("PFMERGE", -2, KeyAccess.Read | KeyAccess.Write, Merge) { Keys = (1, -1, 1) },
    ];

    private static void Add(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        bool isDense = entry.Exists && IsDense(entry);
        context.Transaction.Work.Note(arguments.Count);
        context.Reply.Integer(isDense ? AddToDense(context, entry, arguments.From(2)) : AddToSparse(context, entry, arguments.From(2)));
    }

    /// <summary>Changes the registers in place, so that only their part of the string is logged.</summary>
    private static bool AddToDense(CommandContext context, Entry entry, CommandArguments elements)
    {
        Span<byte> buffer = stackalloc byte[2];
        bool isChanged = false;
        for (int i = 0; i < elements.Count; i++)
        {
            (int index, byte value) = HyperLogLog.Observe(elements[i]);
            (int offset, int length) = HyperLogLogFormat.Locate(index);
            entry.ReadString(offset, length).CopyTo(buffer);
            if (!HyperLogLogFormat.TryRaise(buffer[..length], index, value))
                continue;
            StringCommands.Overwrite(context, entry, offset, buffer[..length]);
            isChanged = true;
        }

        if (isChanged && HyperLogLogFormat.CachedCount(entry.ReadString(0, HyperLogLogFormat.HeaderBytes)) is not null)
            StringCommands.Overwrite(context, entry, HyperLogLogFormat.StaleOffset, [HyperLogLogFormat.StaleBit]);
        return isChanged;
    }

    private static bool AddToSparse(CommandContext context, Entry entry, CommandArguments elements)
    {
        Span<byte> registers = EmptyRegisters(context);
        MergeInto(context, registers, entry);
        bool isChanged = !entry.Exists;
        for (int i = 0; i < elements.Count; i++)
        {
            (int index, byte value) = HyperLogLog.Observe(elements[i]);
            isChanged |= value > registers[index];
            registers[index] = Math.Max(value, registers[index]);
        }

        if (isChanged)
            Store(context, entry, registers, allowsSparse: true);
        return isChanged;
    }

    private static void Count(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count == 2 && context.Open(arguments[1]) is { Exists: true } entry)
        {
            context.Reply.Integer(CachedCount(entry) ?? Estimate(context, entry));
            return;
        }

        Span<byte> registers = EmptyRegisters(context);
        for (int i = 1; i < arguments.Count; i++)
            MergeInto(context, registers, context.Open(arguments[i]));
        context.Reply.Integer(HyperLogLog.Estimate(registers));
    }

    private static long Estimate(CommandContext context, Entry entry)
    {
        // A hit spends as many steps as a miss, so that the cache cannot decide whether a call exceeds its limit.
        context.Transaction.Spend(StepsPerMerge);
        entry.TryGetString(out ReadOnlySpan<byte> stored);
        UInt128 fingerprint = EstimateCache.FingerprintOf(stored);
        if (context.Estimates.Find(fingerprint) is { } known)
            return known;
        Span<byte> registers = EmptyRegisters(context);
        HyperLogLogFormat.MergeInto(registers, stored);
        long count = HyperLogLog.Estimate(registers);
        context.Estimates.Add(fingerprint, count);
        return count;
    }

    private static void Merge(CommandContext context, CommandArguments arguments)
    {
        Span<byte> registers = EmptyRegisters(context);
        bool hasDense = false;
        for (int i = 1; i < arguments.Count; i++)
            hasDense |= MergeInto(context, registers, context.Open(arguments[i]));
        Store(context, context.Open(arguments[1]), registers, allowsSparse: !hasDense);
        context.Reply.Ok();
    }

    private static bool IsDense(Entry entry) =>
        HyperLogLogFormat.IsDense(entry.ReadString(0, HyperLogLogFormat.HeaderBytes), entry.StringLength);

    private static long? CachedCount(Entry entry)
    {
        _ = IsDense(entry);
        return HyperLogLogFormat.CachedCount(entry.ReadString(0, HyperLogLogFormat.HeaderBytes));
    }

    private static Span<byte> EmptyRegisters(CommandContext context)
    {
        Span<byte> registers = context.Transaction.Scratch.Key(HyperLogLog.Registers)[..HyperLogLog.Registers];
        registers.Clear();
        return registers;
    }

    /// <returns>Whether the entry is dense.</returns>
    private static bool MergeInto(CommandContext context, Span<byte> registers, Entry entry)
    {
        context.Transaction.Spend(StepsPerMerge);
        return entry.TryGetString(out ReadOnlySpan<byte> stored) && HyperLogLogFormat.MergeInto(registers, stored);
    }

    private static void Store(CommandContext context, Entry entry, ReadOnlySpan<byte> registers, bool allowsSparse)
    {
        PooledBuffer stored = context.Transaction.Scratch.Buffer();
        HyperLogLogFormat.Write(stored, registers, allowsSparse);
        entry.SetString(stored.Span, keepExpiry: true);
    }
}
