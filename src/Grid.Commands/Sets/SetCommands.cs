using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Sets;

/// <summary>Commands for the members of sets. Each member is an item's key.</summary>
internal static class SetCommands
{
    public static CommandSpec[] All =>
    [
        new("SADD", -3, KeyAccess.Write, Add),
        new("SREM", -3, KeyAccess.Write, static (c, a) => c.Reply.Integer(KeyedItems.Remove(c, Find(c, a), a.From(2)))),
        new("SCARD", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(Find(c, a)?.Count ?? 0)),
        new("SISMEMBER", 3, KeyAccess.Read, static (c, a) => c.Reply.Integer(Find(c, a)?.Find(a[2], out _) ?? false)),
        new("SMISMEMBER", -3, KeyAccess.Read, ContainsMany),
        new("SMEMBERS", 2, KeyAccess.Read, Members),
        new("SRANDMEMBER", -2, KeyAccess.Read, RandomMembers),
        new("SPOP", -2, KeyAccess.Read | KeyAccess.Write, Pop),
        new("SMOVE", 4, KeyAccess.Read | KeyAccess.Write, Move) { Keys = (1, 2, 1) },
    ];

    private static Collection? Find(CommandContext context, CommandArguments arguments) => context.Open(arguments[1]).Find(EntryType.Set);

    private static void Add(CommandContext context, CommandArguments arguments)
    {
        Collection set = context.Open(arguments[1]).FindOrCreate(EntryType.Set);
        context.Reply.Integer(KeyedItems.Put(context, set, arguments.From(2), hasValues: false));
    }

    private static void ContainsMany(CommandContext context, CommandArguments arguments)
    {
        Collection? set = Find(context, arguments);
        context.Reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
            context.Reply.Integer(set?.Find(arguments[i], out _) ?? false);
    }

    private static void Members(CommandContext context, CommandArguments arguments) => ReplyWithAll(context.Reply, Find(context, arguments));

    private static void ReplyWithAll(RespWriter reply, Collection? set)
    {
        reply.Set(set?.Count ?? 0);
        bool hasIntegers = set is { HasIntegerKeys: true };
        for (long rank = 0; rank < set?.Count; rank++)
        {
            if (hasIntegers)
                reply.Bulk(set.IntegerKeyAt(rank));
            else
                reply.Bulk(set[rank].Key);
        }
    }

    private static void RandomMembers(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count == 2)
        {
            KeyedItems.ReplyWithRandomKey(context, Find(context, arguments));
            return;
        }

        long count = arguments.Count == 3 ? arguments.Negatable(2) : throw CommandException.Syntax();
        Collection? set = Find(context, arguments);
        PooledList<long> ranks = RandomRanks.Choose(context, set?.Count ?? 0, count);
        context.Reply.Array(ranks.Count);
        foreach (long rank in ranks)
            context.Reply.Bulk(set![rank].Key);
    }

    private static void Pop(CommandContext context, CommandArguments arguments)
    {
        long? count = arguments.Count switch { 2 => null, 3 => arguments.NonNegative(2), _ => throw CommandException.Syntax() };
        Collection? set = Find(context, arguments);
        if (count is null)
        {
            long rank = KeyedItems.ReplyWithRandomKey(context, set);
            set?.RemoveRange(rank, 1);
        }
        else if (set is null || count >= set.Count)
        {
            ReplyWithAll(context.Reply, set);
            set?.RemoveRange(0, set.Count);
        }
        else
        {
            PooledList<long> ranks = RandomRanks.Choose(context, set.Count, count.Value);
            context.Reply.Set(ranks.Count);
            foreach (long rank in ranks)
                context.Reply.Bulk(set[rank].Key);
            set.RemoveAll(ranks.Span);
        }
    }

    private static void Move(CommandContext context, CommandArguments arguments)
    {
        Entry from = context.Open(arguments[1]), to = context.Open(arguments[2]);
        if (from.Find(EntryType.Set) is not { } source)
        {
            context.Reply.Integer(0);
            return;
        }

        // The destination's type is checked even if the member is missing.
        to.Find(EntryType.Set);
        bool isMember = source.Find(arguments[3], out long rank);
        if (isMember && from != to)
        {
            source.RemoveRange(rank, 1);
            to.FindOrCreate(EntryType.Set).Put(arguments[3], []);
        }

        context.Reply.Integer(isMember);
    }
}
