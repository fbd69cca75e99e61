using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.SortedSets;

/// <summary>Commands that read, count, copy or remove a range of a sorted set.</summary>
internal static class RangeCommands
{
    public static CommandSpec[] All =>
    [
        new("ZRANGE", -4, KeyAccess.Read, static (c, a) => Read(c, a, kind: null, isReversed: null)),
        new("ZREVRANGE", -4, KeyAccess.Read, static (c, a) => Read(c, a, RangeKind.Rank, isReversed: true)),
        new("ZRANGEBYSCORE", -4, KeyAccess.Read, static (c, a) => Read(c, a, RangeKind.Score, isReversed: false)),
        new("ZREVRANGEBYSCORE", -4, KeyAccess.Read, static (c, a) => Read(c, a, RangeKind.Score, isReversed: true)),
        new("ZRANGEBYLEX", -4, KeyAccess.Read, static (c, a) => Read(c, a, RangeKind.Lex, isReversed: false)),
        new("ZREVRANGEBYLEX", -4, KeyAccess.Read, static (c, a) => Read(c, a, RangeKind.Lex, isReversed: true)),
        new("ZRANGESTORE", -5, KeyAccess.Read | KeyAccess.Write, Store) { Keys = (1, 2, 1) },
        new("ZCOUNT", 4, KeyAccess.Read, static (c, a) => Count(c, a, RangeKind.Score)),
        new("ZLEXCOUNT", 4, KeyAccess.Read, static (c, a) => Count(c, a, RangeKind.Lex)),
        new("ZREMRANGEBYRANK", 4, KeyAccess.Write, static (c, a) => Remove(c, a, RangeKind.Rank)),
        new("ZREMRANGEBYSCORE", 4, KeyAccess.Write, static (c, a) => Remove(c, a, RangeKind.Score)),
        new("ZREMRANGEBYLEX", 4, KeyAccess.Write, static (c, a) => Remove(c, a, RangeKind.Lex)),
    ];

    private static void Read(CommandContext context, CommandArguments arguments, RangeKind? kind, bool? isReversed)
    {
        Query query = Query.Parse(arguments, kind, isReversed, allowsScores: true);
        (SortedSet set, MemberRange range) = query.Select(context, arguments);
        RespWriter reply = context.Reply;
        ScoredMember.BeginArray(reply, range.Count, query.WithScores);
        for (long i = 0; i < range.Count; i++)
            set.At(range.Order, range.First + (query.IsReversed ? range.Count - 1 - i : i)).WriteElement(reply, query.WithScores);
    }

    private static void Store(CommandContext context, CommandArguments arguments)
    {
        CommandArguments source = arguments.From(1);
        (SortedSet set, MemberRange range) = Query.Parse(source, kind: null, isReversed: null, allowsScores: false).Select(context, source);
        Entry destination = context.Open(arguments[1]);
        MemberList members = new(context);
        for (long rank = range.First; rank < range.First + range.Count; rank++)
            members.Add(set.At(range.Order, rank));
        members.StoreAsSortedSet(destination);
        context.Reply.Integer(range.Count);
    }

    private static void Count(CommandContext context, CommandArguments arguments, RangeKind kind) =>
        context.Reply.Integer(new RangeBounds(kind, arguments, 2, 3).Resolve(SortedSet.Open(context, arguments[1])).Count);

    private static void Remove(CommandContext context, CommandArguments arguments, RangeKind kind)
    {
        RangeBounds bounds = new(kind, arguments, 2, 3);
        SortedSet set = SortedSet.Open(context, arguments[1]);
        DemandDefinedRange(context, set, kind);
        MemberRange range = bounds.Resolve(set);
        set.Remove(range);
        context.Reply.Integer(range.Count);
    }

    /// <summary>In Redis, a lexical range of members with different scores depends on the set's internal layout.</summary>
    private static void DemandDefinedRange(CommandContext context, SortedSet set, RangeKind kind)
    {
        if (kind != RangeKind.Lex || !context.Transaction.IsFollowing || set.Count < 2)
            return;
        if (set.At(SortedSetOrder.Score, 0).Score != set.At(SortedSetOrder.Score, set.Count - 1).Score)
            throw new CommandException("ERR the source's lexical range is undefined, because the members have different scores");
    }

    /// <summary>The options after <c>key start stop</c>. A negative limit means no limit.</summary>
    private readonly record struct Query(RangeKind Kind, bool IsReversed, bool WithScores, long Offset, long Limit)
    {
        /// <summary>Parses the options. They can choose the kind and the direction if the command's name does not.</summary>
        public static Query Parse(CommandArguments arguments, RangeKind? kind, bool? isReversed, bool allowsScores)
        {
            (bool withScores, long offset, long limit) = (false, 0, -1);
            for (int i = 4; i < arguments.Count; i++)
            {
                if (allowsScores && arguments.Is(i, "WITHSCORES"u8))
                    withScores = true;
                else if (arguments.IsOption(i, "LIMIT"u8, values: 2))
                    (offset, limit) = (arguments.Integer(++i), arguments.Integer(++i));
                else if (isReversed is null && arguments.Is(i, "REV"u8))
                    isReversed = true;
                else if (kind is null)
                    kind = arguments.Choice(i, "BYSCORE"u8, "BYLEX"u8) ? RangeKind.Score : RangeKind.Lex;
                else
                    throw CommandException.Syntax();
            }

            if (limit != -1 && kind is null or RangeKind.Rank)
                throw new CommandException("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
            if (withScores && kind == RangeKind.Lex)
                throw new CommandException("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
            return new Query(kind ?? RangeKind.Rank, isReversed ?? false, withScores, offset, limit);
        }

        public (SortedSet Set, MemberRange Range) Select(CommandContext context, CommandArguments arguments)
        {
            RangeBounds bounds = IsReversed && Kind != RangeKind.Rank ? new(Kind, arguments, 3, 2) : new(Kind, arguments, 2, 3);
            SortedSet set = SortedSet.Open(context, arguments[1]);
            DemandDefinedRange(context, set, Kind);
            MemberRange range = bounds.Resolve(set, IsReversed);
            if (Kind == RangeKind.Rank)
                return (set, range);
            long skipped = Offset < 0 ? range.Count : Math.Min(Offset, range.Count);
            long count = Limit < 0 ? range.Count - skipped : Math.Min(Limit, range.Count - skipped);
            return (set, range with { First = range.First + (IsReversed ? range.Count - skipped - count : skipped), Count = count });
        }
    }
}
