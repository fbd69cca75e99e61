using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Hashes;

/// <summary>Commands for hashes. Each field is an item's key.</summary>
internal static class HashCommands
{
    public static CommandSpec[] All =>
    [
        new("HSET", -4, KeyAccess.Write, static (c, a) => c.Reply.Integer(Put(c, a))),
        new("HMSET", -4, KeyAccess.Write, SetMany),
        new("HSETNX", 4, KeyAccess.Write, SetIfAbsent),
        new("HDEL", -3, KeyAccess.Write, static (c, a) => c.Reply.Integer(KeyedItems.Remove(c, Find(c, a), a.From(2)))),
        new("HGET", 3, KeyAccess.Read, static (c, a) => ReplyWithValue(c, Find(c, a), a[2])),
        new("HMGET", -3, KeyAccess.Read, GetMany),
        new("HEXISTS", 3, KeyAccess.Read, static (c, a) => c.Reply.Integer(Find(c, a)?.Find(a[2], out _) ?? false)),
        new("HLEN", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(Find(c, a)?.Count ?? 0)),
        new("HSTRLEN", 3, KeyAccess.Read, ValueLength),
        new("HGETALL", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: true, withValues: true)),
        new("HKEYS", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: true, withValues: false)),
        new("HVALS", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: false, withValues: true)),
        new("HINCRBY", 4, KeyAccess.Write, Increment),
        new("HINCRBYFLOAT", 4, KeyAccess.Write, IncrementFloat),
        new("HRANDFIELD", -2, KeyAccess.Read, RandomFields),
    ];

    private static Collection? Find(CommandContext context, CommandArguments arguments) => context.Open(arguments[1]).Find(EntryType.Hash);

    private static int Put(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count % 2 != 0)
            throw CommandException.WrongArity(CommandException.Quote(arguments[0]));
        Collection hash = context.Open(arguments[1]).FindOrCreate(EntryType.Hash);
        int added = 0;
        for (int i = 2; i < arguments.Count; i += 2)
        {
            // An equal value is written too: as with a string, every set gives a new version and notifies watchers.
            bool exists = hash.Find(arguments[i], out long rank);
            Write(hash, rank, exists, arguments[i], arguments[i + 1]);
            added += exists ? 0 : 1;
        }

        return added;
    }

    private static void SetMany(CommandContext context, CommandArguments arguments)
    {
        Put(context, arguments);
        context.Reply.Ok();
    }

    private static void SetIfAbsent(CommandContext context, CommandArguments arguments)
    {
        Collection hash = context.Open(arguments[1]).FindOrCreate(EntryType.Hash);
        bool isAbsent = !hash.Find(arguments[2], out long rank);
        if (isAbsent)
            hash.Insert(rank, arguments[2], arguments[3]);
        context.Reply.Integer(isAbsent);
    }

    private static void ReplyWithValue(CommandContext context, Collection? hash, ReadOnlySpan<byte> field)
    {
        if (hash is not null && hash.TryGet(field, out ReadOnlySpan<byte> value))
            context.Reply.Bulk(value);
        else
            context.Reply.Null();
    }

    private static void GetMany(CommandContext context, CommandArguments arguments)
    {
        Collection? hash = Find(context, arguments);
        context.Reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
            ReplyWithValue(context, hash, arguments[i]);
    }

    private static void ValueLength(CommandContext context, CommandArguments arguments) =>
        context.Reply.Integer(Find(context, arguments) is { } hash && hash.TryGet(arguments[2], out ReadOnlySpan<byte> value) ? value.Length : 0);

    private static void GetAll(CommandContext context, CommandArguments arguments, bool withFields, bool withValues)
    {
        Collection? hash = Find(context, arguments);
        (RespWriter reply, long count) = (context.Reply, hash?.Count ?? 0);
        if (withFields && withValues)
            reply.Map(count);
        else
            reply.Array(count);
        for (long rank = 0; rank < count; rank++)
        {
            Item item = hash![rank];
            if (withFields)
                reply.Bulk(item.Key);
            if (withValues)
                reply.Bulk(item.Value);
        }
    }

    private static void Increment(CommandContext context, CommandArguments arguments)
    {
        long increment = arguments.Integer(3), number = 0;
        Collection hash = context.Open(arguments[1]).FindOrCreate(EntryType.Hash);
        bool exists = hash.Find(arguments[2], out long rank);
        if (exists && !context.TryParseCounter(hash[rank].Value, out number))
            throw new CommandException("ERR hash value is not an integer");
        number = Arithmetic.Add(number, increment);
        Write(hash, rank, exists, arguments[2], NumberText.Format(number, stackalloc byte[NumberText.MaxLength]));
        context.Reply.Integer(number);
    }

    private static void IncrementFloat(CommandContext context, CommandArguments arguments)
    {
        if (double.IsInfinity(arguments.Float(3)))
            throw new CommandException("ERR value is NaN or Infinity");
        Collection hash = context.Open(arguments[1]).FindOrCreate(EntryType.Hash);
        bool exists = hash.Find(arguments[2], out long rank);
        ReadOnlySpan<byte> value = exists ? hash[rank].Value : "0"u8;
        if (!NumberText.TryParse(value, out double _))
            throw new CommandException("ERR hash value is not a float");
        ReadOnlySpan<byte> sum = Arithmetic.AddFloats(value, arguments[3], stackalloc byte[Arithmetic.MaxFloatLength]);
        Write(hash, rank, exists, arguments[2], sum);
        context.Reply.Bulk(sum);
    }

    private static void Write(Collection hash, long rank, bool exists, ReadOnlySpan<byte> field, ReadOnlySpan<byte> value)
    {
        if (exists)
            hash.Replace(rank, value);
        else
            hash.Insert(rank, field, value);
    }

    private static void RandomFields(CommandContext context, CommandArguments arguments)
    {
        RespWriter reply = context.Reply;
        if (arguments.Count == 2)
        {
            KeyedItems.ReplyWithRandomKey(context, Find(context, arguments));
            return;
        }

        (long count, bool withValues) = RandomRanks.ParseCount(arguments, "WITHVALUES"u8);
        Collection? hash = Find(context, arguments);
        List<long> ranks = RandomRanks.Choose(context, hash?.Count ?? 0, count);
        reply.Array(withValues && !reply.IsResp3 ? 2 * ranks.Count : ranks.Count);
        foreach (long rank in ranks)
        {
            if (withValues && reply.IsResp3)
                reply.Array(2);
            reply.Bulk(hash![rank].Key);
            if (withValues)
                reply.Bulk(hash[rank].Value);
        }
    }
}
