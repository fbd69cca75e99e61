using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Algebra;

/// <summary>Commands for unions, intersections and differences of sets and sorted sets.</summary>
internal static class AlgebraCommands
{
    private const KeyAccess ReadWrite = KeyAccess.Read | KeyAccess.Write;
    private const string NegativeLimit = "ERR LIMIT can't be negative";

    public static CommandSpec[] All =>
    [
        .. Family("UNION", SetOperator.Union),
        .. Family("INTER", SetOperator.Intersection),
        .. Family("DIFF", SetOperator.Difference),
        new("SINTERCARD", -3, KeyAccess.Read, CountSets) { KeyFinder = ArgumentParsing.CountedKeys(1) },
        new("ZINTERCARD", -3, KeyAccess.Read, CountSortedSets) { KeyFinder = ArgumentParsing.CountedKeys(1) },
    ];

    private static CommandSpec[] Family(string name, SetOperator kind) =>
    [
        new($"S{name}", -2, KeyAccess.Read, (c, a) => ReadSets(c, a, kind)) { Keys = (1, -1, 1) },
        new($"S{name}STORE", -3, ReadWrite, (c, a) => StoreSets(c, a, kind)) { Keys = (1, -1, 1) },
        new($"Z{name}", -3, KeyAccess.Read, (c, a) => ReadSortedSets(c, a, kind)) { KeyFinder = ArgumentParsing.CountedKeys(1) },
        new($"Z{name}STORE", -4, ReadWrite, (c, a) => StoreSortedSets(c, a, kind))
        {
            KeyFinder = ArgumentParsing.CountedKeys(2, hasDestination: true),
        },
    ];

    private static Operand[] Open(CommandContext context, CommandArguments keys, int count, bool allowsSorted)
    {
        var operands = new Operand[count];
        for (int i = 0; i < count; i++)
            operands[i] = new Operand(context, keys[i], allowsSorted);
        return operands;
    }

    private static MemberList CombineSets(CommandContext context, CommandArguments keys, SetOperator kind) =>
        new SetOperation(context, Open(context, keys, keys.Count, allowsSorted: false)).Evaluate(kind);

    private static void ReadSets(CommandContext context, CommandArguments arguments, SetOperator kind)
    {
        MemberList result = CombineSets(context, arguments.From(1), kind);
        context.Reply.Set(result.Count);
        for (int i = 0; i < result.Count; i++)
            context.Reply.Bulk(result[i].Member);
    }

    private static void StoreSets(CommandContext context, CommandArguments arguments, SetOperator kind)
    {
        Entry destination = context.Open(arguments[1]);
        MemberList result = CombineSets(context, arguments.From(2), kind);
        result.StoreAsSet(destination);
        context.Reply.Integer(result.Count);
    }

    private static void CountSets(CommandContext context, CommandArguments arguments)
    {
        long keys = arguments.Integer(1, min: 1, "ERR numkeys should be greater than 0");
        if (keys > arguments.Count - 2)
            throw new CommandException("ERR Number of keys can't be greater than number of args");
        long limit = ParseLimit(arguments.From(2 + (int)keys));
        Operand[] operands = Open(context, arguments.From(2), (int)keys, allowsSorted: false);
        context.Reply.Integer(new SetOperation(context, operands).CountIntersection(limit));
    }

    private static void CountSortedSets(CommandContext context, CommandArguments arguments)
    {
        Operand[] operands = OpenCounted(context, arguments, countIndex: 1);
        context.Reply.Integer(new SetOperation(context, operands).CountIntersection(ParseLimit(arguments.From(2 + operands.Length))));
    }

    private static long ParseLimit(CommandArguments options)
    {
        long limit = 0;
        for (int i = 0; i < options.Count; i += 2)
            limit = options.IsOption(i, "LIMIT"u8) ? options.Integer(i + 1, min: 0, NegativeLimit) : throw CommandException.Syntax();
        return limit;
    }

    private static void ReadSortedSets(CommandContext context, CommandArguments arguments, SetOperator kind)
    {
        (MemberList result, bool withScores) = CombineSortedSets(context, arguments, kind, isStore: false);
        result.SortByScore();
        ScoredMember.BeginArray(context.Reply, result.Count, withScores);
        for (int i = 0; i < result.Count; i++)
            result[i].WriteElement(context.Reply, withScores);
    }

    private static void StoreSortedSets(CommandContext context, CommandArguments arguments, SetOperator kind)
    {
        Entry destination = context.Open(arguments[1]);
        MemberList result = CombineSortedSets(context, arguments, kind, isStore: true).Result;
        result.StoreAsSortedSet(destination);
        context.Reply.Integer(result.Count);
    }

    private static (MemberList Result, bool WithScores) CombineSortedSets(
        CommandContext context, CommandArguments arguments, SetOperator kind, bool isStore)
    {
        int countIndex = isStore ? 2 : 1;
        Operand[] operands = OpenCounted(context, arguments, countIndex);
        (Aggregate aggregate, bool withScores) = (Aggregate.Sum, false);
        for (int i = countIndex + 1 + operands.Length; i < arguments.Count; i++)
        {
            if (kind != SetOperator.Difference && arguments.IsOption(i, "WEIGHTS"u8, operands.Length))
            {
                foreach (Operand operand in operands)
                    operand.Weight = ParseWeight(arguments[++i]);
            }
            else if (kind != SetOperator.Difference && arguments.IsOption(i, "AGGREGATE"u8))
            {
                aggregate = ParseAggregate(arguments, ++i);
            }
            else
            {
                withScores = !isStore && arguments.Is(i, "WITHSCORES"u8) ? true : throw CommandException.Syntax();
            }
        }

        foreach (Operand operand in operands)
            operand.IgnoresScores = aggregate == Aggregate.Count;
        return (new SetOperation(context, operands, aggregate).Evaluate(kind), withScores);
    }

    private static Aggregate ParseAggregate(CommandArguments arguments, int index) =>
        arguments.Is(index, "SUM"u8) ? Aggregate.Sum
        : arguments.Is(index, "COUNT"u8) ? Aggregate.Count
        : arguments.Choice(index, "MIN"u8, "MAX"u8) ? Aggregate.Min : Aggregate.Max;

    private static double ParseWeight(ReadOnlySpan<byte> text) =>
        NumberText.TryParse(text, out double weight) ? weight : throw new CommandException("ERR weight value is not a float");

    private static Operand[] OpenCounted(CommandContext context, CommandArguments arguments, int countIndex)
    {
        long keys = arguments.Integer(countIndex);
        if (keys < 1)
            throw new CommandException($"ERR at least 1 input key is needed for '{CommandException.Quote(arguments[0]).ToLowerInvariant()}' command");
        return keys < arguments.Count - countIndex
            ? Open(context, arguments.From(countIndex + 1), (int)keys, allowsSorted: true)
            : throw CommandException.Syntax();
    }
}
