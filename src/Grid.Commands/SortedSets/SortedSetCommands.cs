using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Storage.Collections;

namespace Grid.Commands.SortedSets;

/// <summary>Commands for single members and the ends of sorted sets. The blocking forms validate their timeout but never wait.</summary>
internal static class SortedSetCommands
{
    private const KeyAccess ReadWrite = KeyAccess.Read | KeyAccess.Write;

    [Flags]
    private enum AddOptions
    {
        None = 0,
        IfAbsent = 1,
        IfPresent = 2,
        IfGreater = 4,
        IfLess = 8,
        CountChanged = 16,
        Increment = 32,
    }

    private enum AddResult
    {
        Skipped,
        Unchanged,
        Updated,
        Added,
    }

    public static CommandSpec[] All =>
    [
        new("ZADD", -4, KeyAccess.Write, static (c, a) => Add(c, a, AddOptions.None)) { SearchAhead = SearchMembers },
        new("ZINCRBY", 4, KeyAccess.Write, static (c, a) => Add(c, a, AddOptions.Increment)),
        new("ZREM", -3, KeyAccess.Write, static (c, a) => c.Reply.Integer(SortedSet.Open(c, a[1]).Remove(a.From(2)))),
        new("ZCARD", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(SortedSet.Open(c, a[1]).Count)),
        new("ZSCORE", 3, KeyAccess.Read, static (c, a) => WriteScore(c.Reply, SortedSet.Open(c, a[1]).ScoreOf(a[2]))),
        new("ZMSCORE", -3, KeyAccess.Read, Scores),
        new("ZRANK", -3, KeyAccess.Read, static (c, a) => Rank(c, a, isReversed: false)),
        new("ZREVRANK", -3, KeyAccess.Read, static (c, a) => Rank(c, a, isReversed: true)),
        new("ZRANDMEMBER", -2, KeyAccess.Read, RandomMembers),
        new("ZPOPMIN", -2, ReadWrite, static (c, a) => Pop(c, a, isMin: true)),
        new("ZPOPMAX", -2, ReadWrite, static (c, a) => Pop(c, a, isMin: false)),
        new("BZPOPMIN", -3, ReadWrite, static (c, a) => PopFirst(c, a, isMin: true)) { Keys = (1, -2, 1) },
        new("BZPOPMAX", -3, ReadWrite, static (c, a) => PopFirst(c, a, isMin: false)) { Keys = (1, -2, 1) },
        new("ZMPOP", -4, ReadWrite, static (c, a) => PopMany(c, a, hasTimeout: false)) { KeyFinder = ArgumentParsing.CountedKeys(1) },
        new("BZMPOP", -5, ReadWrite, static (c, a) => PopMany(c, a, hasTimeout: true)) { KeyFinder = ArgumentParsing.CountedKeys(2) },
    ];

    private static void Add(CommandContext context, CommandArguments arguments, AddOptions options)
    {
        int first = 2;
        for (; first < arguments.Count && OptionAt(arguments, first) is not AddOptions.None and var option; first++)
            options |= option;
        Validate(options, arguments.Count - first);

        // Every score is checked before the first write.
        for (int i = first + 2; i < arguments.Count; i += 2)
            arguments.Float(i);
        double score = arguments.Float(first);
        Entry entry = context.Open(arguments[1]);
        Collection? items = options.Has(AddOptions.IfPresent) ? entry.Find(EntryType.SortedSet) : entry.FindOrCreate(EntryType.SortedSet);
        SortedSet set = new(items, context);
        int inserted = options.Has(AddOptions.IfPresent) ? 0 : set.AddLeading(arguments.From(first));
        int counted = inserted;
        AddResult result = AddResult.Skipped;
        for (int i = first + (2 * inserted); i < arguments.Count; i += 2)
        {
            score = i == first ? score : arguments.Float(i);
            result = Add(set, arguments[i + 1], options, ref score);
            counted += result == AddResult.Added || (result == AddResult.Updated && options.Has(AddOptions.CountChanged)) ? 1 : 0;
        }

        if (options.Has(AddOptions.Increment))
            WriteScore(context.Reply, result == AddResult.Skipped ? null : score);
        else
            context.Reply.Integer(counted);
    }

    private static AddResult Add(SortedSet set, ReadOnlySpan<byte> member, AddOptions options, ref double score)
    {
        bool exists = set.Find(member, out long rank);
        if (options.Has(exists ? AddOptions.IfAbsent : AddOptions.IfPresent))
            return AddResult.Skipped;
        if (!exists)
        {
            set.Add(rank, member, score);
            return AddResult.Added;
        }

        double old = set.ScoreAt(rank);
        if (options.Has(AddOptions.Increment) && double.IsNaN(score += old))
            throw new CommandException("ERR resulting score is not a number (NaN)");
        if ((options.Has(AddOptions.IfGreater) && score <= old) || (options.Has(AddOptions.IfLess) && score >= old))
            return AddResult.Skipped;
        if (score == old)
            return AddResult.Unchanged;
        set.Update(rank, member, old, score);
        return AddResult.Updated;
    }

    /// <summary>Searches for the last member of each ZADD, and for its old and new score, in the order of <see cref="SortedSet.Update"/>.</summary>
    private static void SearchMembers(CommandContext context, Entry entry, CommandSequence commands)
    {
        const int SearchesPerMember = 3;
        if (entry.Type != EntryType.SortedSet || entry.Find(EntryType.SortedSet)?.SearchAhead() is not { } batch)
            return;
        Span<byte> key = stackalloc byte[SearchBatch.MaxKeyBytes];
        int end = 0;
        for (int command = 0; command < commands.Count; command++, end += SearchesPerMember)
        {
            CommandArguments arguments = commands[command];
            ReadOnlySpan<byte> member = arguments[arguments.Count - 1];
            if (arguments.Count < 4 || member.Length > key.Length - SortedSetLayout.ScorePrefixBytes
                || !NumberText.TryParse(arguments[arguments.Count - 2], out double score))
            {
                break;
            }

            batch.Add(end, SortedSetLayout.MemberKey(key, member));
            batch.Add(end + 2, SortedSetLayout.ScoreKey(key, score, member));
        }

        batch.Run();
        for (int position = 0; position < end; position += SearchesPerMember)
        {
            if (batch.TryGetStoredValue(position, out ReadOnlySpan<byte> memberKey, out ReadOnlySpan<byte> value))
            {
                Item item = new(memberKey, value);
                ReadOnlySpan<byte> oldKey = SortedSetLayout.ScoreKey(key, SortedSetLayout.ScoreOf(item), SortedSetLayout.MemberOf(item));
                batch.Add(position + 1, oldKey, willRemove: true);
            }
        }

        batch.Run();
    }

    /// <summary>Like <see cref="Enum.HasFlag"/>, which allocates until the JIT has optimized its caller.</summary>
    private static bool Has(this AddOptions options, AddOptions flags) => (options & flags) == flags;

    private static AddOptions OptionAt(CommandArguments arguments, int index) =>
        arguments[index] is [<= (byte)'9', ..] ? AddOptions.None
        : arguments.Is(index, "NX"u8) ? AddOptions.IfAbsent
        : arguments.Is(index, "XX"u8) ? AddOptions.IfPresent
        : arguments.Is(index, "GT"u8) ? AddOptions.IfGreater
        : arguments.Is(index, "LT"u8) ? AddOptions.IfLess
        : arguments.Is(index, "CH"u8) ? AddOptions.CountChanged
        : arguments.Is(index, "INCR"u8) ? AddOptions.Increment
        : AddOptions.None;

    private static void Validate(AddOptions options, int values)
    {
        if (values == 0 || values % 2 != 0)
            throw CommandException.Syntax();
        if (options.Has(AddOptions.IfAbsent | AddOptions.IfPresent))
            throw new CommandException("ERR XX and NX options at the same time are not compatible");
        if (int.PopCount((int)(options & (AddOptions.IfAbsent | AddOptions.IfGreater | AddOptions.IfLess))) > 1)
            throw new CommandException("ERR GT, LT, and/or NX options at the same time are not compatible");
        if (options.Has(AddOptions.Increment) && values > 2)
            throw new CommandException("ERR INCR option supports a single increment-element pair");
    }

    private static void WriteScore(RespWriter reply, double? score)
    {
        if (score is { } number)
            reply.Double(number);
        else
            reply.Null();
    }

    private static void Scores(CommandContext context, CommandArguments arguments)
    {
        SortedSet set = SortedSet.Open(context, arguments[1]);
        context.Reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
            WriteScore(context.Reply, set.ScoreOf(arguments[i]));
    }

    private static void Rank(CommandContext context, CommandArguments arguments, bool isReversed)
    {
        if (arguments.Count > 4)
            throw CommandException.WrongArity(isReversed ? "zrevrank" : "zrank");
        bool withScore = arguments.Count == 4 && (arguments.Is(3, "WITHSCORE"u8) ? true : throw CommandException.Syntax());
        (SortedSet set, RespWriter reply) = (SortedSet.Open(context, arguments[1]), context.Reply);
        if (set.ScoreOf(arguments[2]) is not { } score)
        {
            if (withScore)
                reply.NullArray();
            else
                reply.Null();
            return;
        }

        long rank = set.RankOf(score, arguments[2]);
        if (withScore)
            reply.Array(2);
        reply.Integer(isReversed ? set.Count - 1 - rank : rank);
        if (withScore)
            reply.Double(score);
    }

    private static void RandomMembers(CommandContext context, CommandArguments arguments)
    {
        (long count, bool withScores) = arguments.Count == 2 ? (1, false) : RandomRanks.ParseCount(arguments, "WITHSCORES"u8);
        SortedSet set = SortedSet.Open(context, arguments[1]);
        PooledList<long> ranks = RandomRanks.Choose(context, set.Count, count);
        if (arguments.Count > 2)
            ScoredMember.BeginArray(context.Reply, ranks.Count, withScores);
        else if (ranks.Count == 0)
            context.Reply.Null();
        foreach (long rank in ranks)
            set.At(SortedSetOrder.Member, rank).WriteElement(context.Reply, withScores);
    }

    private static void Pop(CommandContext context, CommandArguments arguments, bool isMin)
    {
        long count = arguments.Count switch { 2 => 1, 3 => arguments.NonNegative(2), _ => throw CommandException.Syntax() };
        SortedSet set = SortedSet.Open(context, arguments[1]);
        count = Math.Min(count, set.Count);
        bool isNested = arguments.Count == 3 && context.Reply.IsResp3;
        context.Reply.Array(isNested ? count : 2 * count);
        Take(context.Reply, set, isMin, count, isNested);
    }

    private static void PopFirst(CommandContext context, CommandArguments arguments, bool isMin)
    {
        if (PopRequest.ParseBlocking(context, arguments, isMin).BeginReply(context, arguments, EntryType.SortedSet, replyLength: 3) is { } items)
            Take(context.Reply, new SortedSet(items, context), isMin, count: 1, isNested: false);
    }

    private static void PopMany(CommandContext context, CommandArguments arguments, bool hasTimeout)
    {
        PopRequest request = PopRequest.Parse(context, arguments, hasTimeout, "MIN"u8, "MAX"u8);
        if (request.BeginReply(context, arguments, EntryType.SortedSet, replyLength: 2) is not { } items)
            return;
        SortedSet set = new(items, context);
        long count = Math.Min(request.Count, set.Count);
        context.Reply.Array(count);
        Take(context.Reply, set, request.FromStart, count, isNested: true);
    }

    private static void Take(RespWriter reply, SortedSet set, bool isMin, long count, bool isNested)
    {
        for (long i = 0; i < count; i++)
        {
            ScoredMember scored = set.At(SortedSetOrder.Score, isMin ? i : set.Count - 1 - i);
            if (isNested)
                reply.Array(2);
            reply.Bulk(scored.Member);
            reply.Double(scored.Score);
        }

        set.Remove(new MemberRange(SortedSetOrder.Score, isMin ? 0 : set.Count - count, count));
    }
}
