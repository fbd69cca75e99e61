using Grid.Commands.Keys;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Strings;

/// <summary>Commands for strings and the counters that they hold.</summary>
internal static class StringCommands
{
    /// <summary>The length from which only the changed parts of a string are logged.</summary>
    private const int MinPatchedBytes = 1 << 10;

    public static CommandSpec[] All =>
    [
        new("GET", 2, KeyAccess.Read, static (c, a) => Get(c, c.Open(a[1]))),
        new("GETDEL", 2, KeyAccess.Read | KeyAccess.Delete, GetAndDelete),
        new("GETEX", -2, KeyAccess.Read | KeyAccess.Write, GetAndExpire),
        new("GETSET", 3, KeyAccess.Read | KeyAccess.Write, GetAndSet),
        new("MGET", -2, KeyAccess.Read, GetMany) { Keys = (1, -1, 1) },
        new("SET", -3, KeyAccess.Write, Set),
        new("SETNX", 3, KeyAccess.Write, SetManyIfAbsent),
        new("SETEX", 4, KeyAccess.Write, static (c, a) => SetExpiring(c, a, ExpiryUnit.Seconds)),
        new("PSETEX", 4, KeyAccess.Write, static (c, a) => SetExpiring(c, a, ExpiryUnit.Milliseconds)),
        new("MSET", -3, KeyAccess.Write, SetMany) { Keys = (1, -1, 2) },
        new("MSETNX", -3, KeyAccess.Write, SetManyIfAbsent) { Keys = (1, -1, 2) },
        new("MSETEX", -4, KeyAccess.Write, SetManyExpiring) { KeyFinder = ArgumentParsing.CountedKeys(1, step: 2) },
        new("DELIFEQ", 3, KeyAccess.Read | KeyAccess.Delete, DeleteIfEqual),
        new("STRLEN", 2, KeyAccess.Read, static (c, a) => c.Reply.Integer(c.Open(a[1]).StringLength)),
        new("GETRANGE", 4, KeyAccess.Read, GetRange),
        new("SUBSTR", 4, KeyAccess.Read, GetRange),
        new("SETRANGE", 4, KeyAccess.Write, SetRange),
        new("APPEND", 3, KeyAccess.Write, Append),
        new("INCR", 2, KeyAccess.Write, static (c, a) => Increment(c, a, 1)),
        new("DECR", 2, KeyAccess.Write, static (c, a) => Increment(c, a, -1)),
        new("INCRBY", 3, KeyAccess.Write, static (c, a) => Increment(c, a, a.Integer(2))),
        new("DECRBY", 3, KeyAccess.Write, Decrement),
        new("INCRBYFLOAT", 3, KeyAccess.Write, IncrementFloat),
        new("LCS", -3, KeyAccess.Read, CommonSubsequence.Run) { Keys = (1, 2, 1) },
        .. RateLimitCommand.All,
    ];

    /// <summary>Returns a string, which is empty if the entry does not exist.</summary>
    /// <exception cref="CommandException">The entry is a collection.</exception>
    public static ReadOnlySpan<byte> ValueOf(Entry entry)
    {
        entry.TryGetString(out ReadOnlySpan<byte> value);
        return value;
    }

    /// <summary>Overwrites a part of a string, which is created or extended with zeros as needed, and returns its new length.</summary>
    /// <exception cref="CommandException">The entry is a collection, or the string would be too long.</exception>
    public static int Overwrite(CommandContext context, Entry entry, long offset, ReadOnlySpan<byte> part)
    {
        (int length, int maxLength) = (entry.StringLength, context.Transaction.Store.Options.ValueBytesMax);
        if (offset > maxLength - part.Length)
            throw new CommandException($"ERR string exceeds maximum allowed size ({maxLength} bytes)");
        bool beginsPatch = length >= MinPatchedBytes && entry.IsUnchangedString && !context.Transaction.NeedsWholeValue(entry);
        entry.WriteString((int)offset, part, beginsPatch);
        return Math.Max(length, (int)offset + part.Length);
    }

    /// <summary>Converts inclusive indexes to a range of a string. Unlike in a list, an end before the start of the string means 0.</summary>
    public static (long First, long Count) ToRange(long start, long end, long length) =>
        ArgumentParsing.ToRanks(start, Math.Max(end, -length), length) is var range && length > 0 ? range : (0, 0);

    private static void ReplyWithValue(CommandContext context, Entry entry)
    {
        if (entry.TryGetString(out ReadOnlySpan<byte> value))
            context.Reply.Bulk(value);
        else
            context.Reply.Null();
    }

    private static void GetAndDelete(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        ReplyWithValue(context, entry);
        entry.Delete();
    }

    private static void GetAndExpire(CommandContext context, CommandArguments arguments)
    {
        SetOptions options = SetOptions.Parse(arguments, first: 2, isSet: false);
        long expiry = options.ParseExpiry(context, arguments);
        Entry entry = context.Open(arguments[1]);
        ReplyWithValue(context, entry);
        if (options.Persists)
            ExpiryCommands.Persist(entry);
        else if (expiry != 0)
            entry.SetExpiry(expiry);
    }

    private static void GetAndSet(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        ReplyWithValue(context, entry);
        entry.SetString(arguments[2]);
    }

    private static void Get(CommandContext context, Entry entry)
    {
        entry.IsObserved |= !entry.IsWritten;
        ReplyWithValue(context, entry);
    }

    private static void GetMany(CommandContext context, CommandArguments arguments)
    {
        context.Reply.Array(arguments.Count - 1);
        for (int i = 1; i < arguments.Count; i++)
        {
            if (context.Open(arguments[i]) is { Type: EntryType.String } entry)
                Get(context, entry);
            else
                context.Reply.Null();
        }
    }

    private static void Set(CommandContext context, CommandArguments arguments)
    {
        SetOptions options = SetOptions.Parse(arguments, first: 3, isSet: true);
        long expiry = options.ParseExpiry(context, arguments);
        if (options.ReturnsOld || options.Condition == SetCondition.IfEqual)
            context.Demand(context.Keyspace, KeyAccess.Read);
        Entry entry = context.Open(arguments[1]);
        bool writes = options.Condition switch
        {
            SetCondition.IfAbsent => !entry.Exists,
            SetCondition.IfPresent => entry.Exists,
            SetCondition.IfEqual => entry.TryGetString(out ReadOnlySpan<byte> old) && old.SequenceEqual(arguments[options.ComparandIndex]),
            _ => true,
        };
        if (options.ReturnsOld)
            ReplyWithValue(context, entry);
        else if (writes)
            context.Reply.Ok();
        else
            context.Reply.Null();
        if (!writes)
            return;
        entry.SetString(arguments[2], options.KeepsExpiry);
        if (expiry != 0)
            entry.SetExpiry(expiry);
    }

    private static void SetExpiring(CommandContext context, CommandArguments arguments, ExpiryUnit unit)
    {
        long expiry = ExpiryCommands.Parse(context, arguments, 2, unit, min: 1);
        Entry entry = context.Open(arguments[1]);
        entry.SetString(arguments[3]);
        entry.SetExpiry(expiry);
        context.Reply.Ok();
    }

    private static void SetMany(CommandContext context, CommandArguments arguments)
    {
        CheckPairs(context, arguments, readsKeys: false);
        SetPairs(context, arguments);
        context.Reply.Ok();
    }

    private static void SetManyIfAbsent(CommandContext context, CommandArguments arguments)
    {
        bool areAbsent = CheckPairs(context, arguments, readsKeys: true) == 0;
        if (areAbsent)
            SetPairs(context, arguments);
        context.Reply.Integer(areAbsent);
    }

    /// <summary><c>MSETEX count key value ... [NX | XX] [expiry]</c> writes all keys or none.</summary>
    private static void SetManyExpiring(CommandContext context, CommandArguments arguments)
    {
        long count = arguments.Integer(1, min: 1, "ERR invalid numkeys value or out of range");
        int end = count <= (arguments.Count - 2) / 2 ? 2 + (2 * (int)count) : throw CommandException.Syntax();
        SetOptions options = SetOptions.Parse(arguments, first: end, isSet: true);
        if (options.ReturnsOld || options.Condition == SetCondition.IfEqual)
            throw CommandException.Syntax();
        long expiry = options.ParseExpiry(context, arguments);
        bool writes = true;
        for (int i = 2; i < end; i += 2)
        {
            Entry entry = context.Open(arguments[i]);
            writes &= options.Condition == SetCondition.Always || entry.Exists == (options.Condition == SetCondition.IfPresent);
        }

        for (int i = 2; writes && i < end; i += 2)
        {
            Entry entry = context.Open(arguments[i]);
            entry.SetString(arguments[i + 1], options.KeepsExpiry);
            if (expiry != 0)
                entry.SetExpiry(expiry);
        }

        context.Reply.Integer(writes);
    }

    private static void DeleteIfEqual(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        context.Reply.Integer(entry.TryGetString(out ReadOnlySpan<byte> value) && value.SequenceEqual(arguments[2]) && entry.Delete());
    }

    /// <summary>Validates pairs of keys and values, and returns how many of the keys exist if it reads them.</summary>
    private static int CheckPairs(CommandContext context, CommandArguments arguments, bool readsKeys)
    {
        if (arguments.Count % 2 == 0)
            throw CommandException.WrongArity(CommandException.Quote(arguments[0]));
        int existing = 0;
        for (int i = 1; i < arguments.Count; i += 2)
            existing += context.Open(arguments[i]) is var entry && readsKeys && entry.Exists ? 1 : 0;
        return existing;
    }

    private static void SetPairs(CommandContext context, CommandArguments arguments)
    {
        for (int i = 1; i < arguments.Count; i += 2)
            context.Open(arguments[i]).SetString(arguments[i + 1]);
    }

    private static void GetRange(CommandContext context, CommandArguments arguments)
    {
        (long start, long end) = (arguments.Integer(2), arguments.Integer(3));
        Entry entry = context.Open(arguments[1]);

        // Only negative indexes need the length, which can cost a fetch.
        int length = start < 0 || end < 0 ? entry.StringLength : int.MaxValue;
        (long first, long count) = start < 0 && start > end ? (0, 0) : ToRange(start, end, length);
        context.Reply.Bulk(entry.ReadString(first, count));
    }

    private static void SetRange(CommandContext context, CommandArguments arguments)
    {
        long offset = arguments.Integer(2);
        if (offset < 0)
            throw new CommandException("ERR offset is out of range");
        Entry entry = context.Open(arguments[1]);
        context.Reply.Integer(arguments[3].IsEmpty ? entry.StringLength : Overwrite(context, entry, offset, arguments[3]));
    }

    private static void Append(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        context.Reply.Integer(Overwrite(context, entry, entry.StringLength, arguments[2]));
    }

    private static void Decrement(CommandContext context, CommandArguments arguments)
    {
        long decrement = arguments.Integer(2);
        Increment(context, arguments, decrement != long.MinValue ? -decrement : throw new CommandException("ERR decrement would overflow"));
    }

    private static void Increment(CommandContext context, CommandArguments arguments, long increment)
    {
        Entry entry = context.Open(arguments[1]);
        long number = 0;
        if (entry.TryGetString(out ReadOnlySpan<byte> value) && !context.TryParseCounter(value, out number))
            throw CommandException.NotAnInteger();
        number = Arithmetic.Add(number, increment);
        entry.SetString(NumberText.Format(number, stackalloc byte[NumberText.MaxLength]), keepExpiry: true);
        context.Reply.Integer(number);
    }

    private static void IncrementFloat(CommandContext context, CommandArguments arguments)
    {
        Entry entry = context.Open(arguments[1]);
        ReadOnlySpan<byte> value = entry.Exists ? ValueOf(entry) : "0"u8;
        ReadOnlySpan<byte> sum = Arithmetic.AddFloats(value, arguments[2], stackalloc byte[Arithmetic.MaxFloatLength]);
        entry.SetString(sum, keepExpiry: true);
        context.Reply.Bulk(sum);
    }
}
