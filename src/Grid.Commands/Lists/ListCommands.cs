using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Lists;

/// <summary>Commands that address a list by index or by value. Each element is an item with an empty key.</summary>
internal static class ListCommands
{
    public static CommandSpec[] All =>
    [
        new("LLEN", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(Find(c, a)?.Count ?? 0)),
        new("LRANGE", 4, KeyAccess.Read, Range),
        new("LINDEX", 3, KeyAccess.Read, Index),
        new("LPOS", -3, KeyAccess.Read, Positions),
        new("LSET", 4, KeyAccess.Write, Set),
        new("LINSERT", 5, KeyAccess.Write, Insert),
        new("LREM", 4, KeyAccess.Write, Remove),
        new("LTRIM", 4, KeyAccess.Write, Trim),
    ];

    private static Collection? Find(CommandContext context, CommandArguments arguments) => context.Open(arguments[1]).Find(EntryType.List);

    private static long? RankOf(Collection list, long index) =>
        index >= list.Count || index < -list.Count ? null : index < 0 ? list.Count + index : index;

    private static void Range(CommandContext context, CommandArguments arguments)
    {
        (long start, long stop) = (arguments.Integer(2), arguments.Integer(3));
        Collection? list = Find(context, arguments);
        (long first, long count) = ArgumentParsing.ToRanks(start, stop, list?.Count ?? 0);
        context.Reply.Array(count);
        for (long rank = first; rank < first + count; rank++)
            context.Reply.Bulk(list![rank].Value);
    }

    private static void Index(CommandContext context, CommandArguments arguments)
    {
        if (Find(context, arguments) is { } list && RankOf(list, arguments.Integer(2)) is { } rank)
            context.Reply.Bulk(list[rank].Value);
        else
            context.Reply.Null();
    }

    private static void Positions(CommandContext context, CommandArguments arguments)
    {
        (long occurrence, long? count, long maxLength) = (1, null, 0);
        for (int i = 3; i < arguments.Count; i += 2)
        {
            if (arguments.IsOption(i, "RANK"u8))
                occurrence = ParseOccurrence(arguments, i + 1);
            else if (arguments.IsOption(i, "COUNT"u8))
                count = arguments.Integer(i + 1, min: 0, "ERR COUNT can't be negative");
            else if (arguments.IsOption(i, "MAXLEN"u8))
                maxLength = arguments.Integer(i + 1, min: 0, "ERR MAXLEN can't be negative");
            else
                throw CommandException.Syntax();
        }

        PooledList<long> ranks = Search(context, Find(context, arguments), arguments[2], occurrence, count ?? 1, maxLength);
        if (count is not null)
            context.Reply.Array(ranks.Count);
        else if (ranks.Count == 0)
            context.Reply.Null();
        foreach (long rank in ranks)
            context.Reply.Integer(rank);
    }

    private static long ParseOccurrence(CommandArguments arguments, int index) => arguments.Negatable(index) is not 0 and var occurrence
        ? occurrence
        : throw new CommandException(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list");

    /// <summary>Returns the ranks of the elements that equal a value, in the order in which they were found.</summary>
    /// <param name="context">The context.</param>
    /// <param name="list">The list, if it exists.</param>
    /// <param name="value">The value.</param>
    /// <param name="occurrence">The first match to return, from 1. If it is negative, the search starts at the end.</param>
    /// <param name="count">The maximum number of ranks, or 0 for all.</param>
    /// <param name="maxLength">The maximum number of elements to compare, or 0 for all.</param>
    private static PooledList<long> Search(
        CommandContext context, Collection? list, ReadOnlySpan<byte> value, long occurrence, long count, long maxLength)
    {
        PooledList<long> ranks = context.Transaction.Scratch.Ranks();
        long length = Math.Min(list?.Count ?? 0, maxLength == 0 ? long.MaxValue : maxLength), skipped = Math.Abs(occurrence) - 1;
        for (long i = 0; i < length && (count == 0 || ranks.Count < count); i++)
        {
            context.Transaction.Spend(1);
            long rank = occurrence < 0 ? list!.Count - 1 - i : i;
            if (list![rank].Value.SequenceEqual(value) && skipped-- <= 0)
                ranks.Add(rank);
        }

        return ranks;
    }

    private static void Set(CommandContext context, CommandArguments arguments)
    {
        Collection list = Find(context, arguments) ?? throw new CommandException("ERR no such key");
        list.Replace(RankOf(list, arguments.Integer(2)) ?? throw new CommandException("ERR index out of range"), arguments[3]);
        context.Reply.Ok();
    }

    private static void Insert(CommandContext context, CommandArguments arguments)
    {
        bool isAfter = arguments.Choice(2, "AFTER"u8, "BEFORE"u8);
        Collection? list = Find(context, arguments);
        if (Search(context, list, arguments[3], occurrence: 1, count: 1, maxLength: 0) is not [long pivot])
        {
            context.Reply.Integer(list is null ? 0 : -1);
            return;
        }

        list!.Insert(isAfter ? pivot + 1 : pivot, [], arguments[4]);
        context.Reply.Integer(list.Count);
    }

    private static void Remove(CommandContext context, CommandArguments arguments)
    {
        long count = arguments.Negatable(2);
        Collection? list = Find(context, arguments);
        PooledList<long> ranks = Search(context, list, arguments[3], occurrence: count < 0 ? -1 : 1, Math.Abs(count), maxLength: 0);
        list?.RemoveAll(ranks.Span);
        context.Reply.Integer(ranks.Count);
    }

    private static void Trim(CommandContext context, CommandArguments arguments)
    {
        (long start, long stop) = (arguments.Integer(2), arguments.Integer(3));
        if (Find(context, arguments) is { } list)
        {
            (long first, long count) = ArgumentParsing.ToRanks(start, stop, list.Count);
            list.RemoveRange(first + count, list.Count - first - count);
            list.RemoveRange(0, first);
        }

        context.Reply.Ok();
    }
}
