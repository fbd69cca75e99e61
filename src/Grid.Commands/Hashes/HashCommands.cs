using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Hashes;

/// <summary>Commands for hashes. Setting a field removes its expiry, and an increment keeps it.</summary>
internal static class HashCommands
{
    public static CommandSpec[] All =>
    [
        new("HSET", -4, KeyAccess.Write, static (c, a) => c.Reply.Integer(Put(c, a))) { SearchAhead = SearchFields },
        new("HMSET", -4, KeyAccess.Write, SetMany) { SearchAhead = SearchFields },
        new("HSETNX", 4, KeyAccess.Write, SetIfAbsent),
        new("HDEL", -3, KeyAccess.Write, static (c, a) => c.Reply.Integer(Hash.Open(c, a[1]).Remove(a.From(2)))),
        new("HGET", 3, KeyAccess.Read, static (c, a) => ReplyWithValue(c, Hash.Open(c, a[1]), a[2])),
        new("HMGET", -3, KeyAccess.Read, GetMany),
        new("HEXISTS", 3, KeyAccess.Read, static (c, a) => c.Reply.Integer(Hash.Open(c, a[1]).Find(a[2]).Exists)),
        new("HLEN", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(Hash.Open(c, a[1]).Count)),
        new("HSTRLEN", 3, KeyAccess.Read, ValueLength),
        new("HGETALL", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: true, withValues: true)),
        new("HKEYS", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: true, withValues: false)),
        new("HVALS", 2, KeyAccess.Read, static (c, a) => GetAll(c, a, withFields: false, withValues: true)),
        new("HINCRBY", 4, KeyAccess.Write, Increment),
        new("HINCRBYFLOAT", 4, KeyAccess.Write, IncrementFloat),
        new("HRANDFIELD", -2, KeyAccess.Read, RandomFields),
    ];

    /// <summary>Replies with a field's value or with null, and returns the field.</summary>
    public static FieldSlot ReplyWithValue(CommandContext context, in Hash hash, ReadOnlySpan<byte> field)
    {
        FieldSlot slot = hash.Find(field);
        if (slot.Exists)
            context.Reply.Bulk(hash.At(slot.Rank).Value);
        else
            context.Reply.Null();
        return slot;
    }

    private static int Put(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count % 2 != 0)
            throw CommandException.WrongArity(CommandException.Quote(arguments[0]));
        Hash hash = Hash.Open(context, arguments[1]);
        return hash.Put(arguments.From(2));
    }

    private static void SearchFields(CommandContext context, Entry entry, CommandSequence commands)
    {
        if (entry.Type != EntryType.Hash || entry.Find(EntryType.Hash)?.SearchAhead() is not { } batch)
            return;
        for (int command = 0, position = 0; command < commands.Count; command++)
        {
            CommandArguments arguments = commands[command];
            for (int i = 2; i < arguments.Count; i += 2)
                batch.Add(position++, arguments[i]);
        }

        batch.Run();
    }

    private static void SetMany(CommandContext context, CommandArguments arguments)
    {
        Put(context, arguments);
        context.Reply.Ok();
    }

    private static void SetIfAbsent(CommandContext context, CommandArguments arguments)
    {
        Hash hash = Hash.Open(context, arguments[1]);
        FieldSlot slot = hash.Find(arguments[2]);
        if (!slot.Exists)
            hash.Set(slot, arguments[2], arguments[3]);
        context.Reply.Integer(!slot.Exists);
    }

    private static void GetMany(CommandContext context, CommandArguments arguments)
    {
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(arguments.Count - 2);
        for (int i = 2; i < arguments.Count; i++)
            ReplyWithValue(context, hash, arguments[i]);
    }

    private static void ValueLength(CommandContext context, CommandArguments arguments) =>
        context.Reply.Integer(Hash.Open(context, arguments[1]).TryGet(arguments[2], out ReadOnlySpan<byte> value) ? value.Length : 0);

    private static void GetAll(CommandContext context, CommandArguments arguments, bool withFields, bool withValues)
    {
        Hash hash = Hash.Open(context, arguments[1]);
        (RespWriter reply, long count) = (context.Reply, hash.Count);
        if (withFields && withValues)
            reply.Map(count);
        else
            reply.Array(count);
        for (long rank = hash.FirstRank; count > 0; rank++)
        {
            if (hash.HasExpiredAt(rank))
                continue;
            Item item = hash.At(rank);
            if (withFields)
                reply.Bulk(item.Key);
            if (withValues)
                reply.Bulk(item.Value);
            count--;
        }
    }

    private static void Increment(CommandContext context, CommandArguments arguments)
    {
        long increment = arguments.Integer(3), number = 0;
        Hash hash = Hash.Open(context, arguments[1]);
        FieldSlot slot = hash.Find(arguments[2]);
        if (slot.Exists && !context.TryParseCounter(hash.At(slot.Rank).Value, out number))
            throw new CommandException("ERR hash value is not an integer");
        number = Arithmetic.Add(number, increment);
        hash.Set(slot, arguments[2], NumberText.Format(number, stackalloc byte[NumberText.MaxLength]), hash.ExpiryOf(slot));
        context.Reply.Integer(number);
    }

    private static void IncrementFloat(CommandContext context, CommandArguments arguments)
    {
        if (double.IsInfinity(arguments.Float(3)))
            throw new CommandException("ERR value is NaN or Infinity");
        Hash hash = Hash.Open(context, arguments[1]);
        FieldSlot slot = hash.Find(arguments[2]);
        ReadOnlySpan<byte> value = slot.Exists ? hash.At(slot.Rank).Value : "0"u8;
        if (!NumberText.TryParse(value, out double _))
            throw new CommandException("ERR hash value is not a float");
        ReadOnlySpan<byte> sum = Arithmetic.AddFloats(value, arguments[3], stackalloc byte[Arithmetic.MaxFloatLength]);
        hash.Set(slot, arguments[2], sum, hash.ExpiryOf(slot));
        context.Reply.Bulk(sum);
    }

    private static void RandomFields(CommandContext context, CommandArguments arguments)
    {
        RespWriter reply = context.Reply;
        (long count, bool withValues) = arguments.Count == 2 ? (1, false) : RandomRanks.ParseCount(arguments, "WITHVALUES"u8);
        Hash hash = Hash.Open(context, arguments[1]);
        PooledList<long> ranks = RandomRanks.Choose(context, hash.Count, count);
        hash.ToRanks(ranks);
        if (arguments.Count > 2)
            reply.Array(withValues && !reply.IsResp3 ? 2 * ranks.Count : ranks.Count);
        else if (ranks.Count == 0)
            reply.Null();
        foreach (long rank in ranks)
        {
            if (withValues && reply.IsResp3)
                reply.Array(2);
            reply.Bulk(hash.At(rank).Key);
            if (withValues)
                reply.Bulk(hash.At(rank).Value);
        }
    }
}
