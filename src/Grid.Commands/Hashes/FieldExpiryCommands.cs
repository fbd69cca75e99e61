using Grid.Commands.Keys;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Hashes;

/// <summary>The hash commands whose arguments end with <c>FIELDS count</c> and the fields. Most of them read or change their expiry.</summary>
internal static class FieldExpiryCommands
{
    private const KeyAccess ReadWrite = KeyAccess.Read | KeyAccess.Write;

    /// <summary>The replies for one field.</summary>
    private const int NoField = -2, NoExpiry = -1, NotApplied = 0, Applied = 1, Removed = 2;

    public static CommandSpec[] All =>
    [
        new("HEXPIRE", -6, KeyAccess.Write, static (c, a) => Expire(c, a, ExpiryUnit.Seconds)),
        new("HPEXPIRE", -6, KeyAccess.Write, static (c, a) => Expire(c, a, ExpiryUnit.Milliseconds)),
        new("HEXPIREAT", -6, KeyAccess.Write, static (c, a) => Expire(c, a, ExpiryUnit.UnixSeconds)),
        new("HPEXPIREAT", -6, KeyAccess.Write, static (c, a) => Expire(c, a, ExpiryUnit.UnixMilliseconds)),
        new("HTTL", -5, KeyAccess.Read, static (c, a) => Read(c, a, ExpiryUnit.Seconds)),
        new("HPTTL", -5, KeyAccess.Read, static (c, a) => Read(c, a, ExpiryUnit.Milliseconds)),
        new("HEXPIRETIME", -5, KeyAccess.Read, static (c, a) => Read(c, a, ExpiryUnit.UnixSeconds)),
        new("HPEXPIRETIME", -5, KeyAccess.Read, static (c, a) => Read(c, a, ExpiryUnit.UnixMilliseconds)),
        new("HPERSIST", -5, KeyAccess.Write, Persist),
        new("HGETEX", -5, ReadWrite, GetAndExpire),
        new("HGETDEL", -5, ReadWrite, GetAndRemove),
        new("HSETEX", -6, KeyAccess.Write, Set),
    ];

    private static void Expire(CommandContext context, CommandArguments arguments, ExpiryUnit unit)
    {
        int keyword = FindKeyword(arguments, start: 3);
        ExpiryConditions conditions = ExpiryCommands.ParseConditions(arguments, end: keyword);
        CommandArguments fields = FieldsAt(arguments, keyword);
        long expiry = FieldOptions.ParseExpiry(context, arguments, 2, unit);
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            FieldSlot slot = hash.Find(fields[i]);
            bool applies = slot.Exists && ExpiryCommands.AreMet(conditions, hash.ExpiryOf(slot), expiry);
            if (applies)
                hash.SetExpiry(slot, fields[i], expiry);
            context.Reply.Integer(!slot.Exists ? NoField : !applies ? NotApplied : hash.IsPast(expiry) ? Removed : Applied);
        }
    }

    private static void Read(CommandContext context, CommandArguments arguments, ExpiryUnit unit)
    {
        if (!arguments.Is(2, "FIELDS"u8) || arguments.Integer(3) != arguments.Count - 4)
            throw CommandException.Syntax();
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(arguments.Count - 4);
        for (int i = 4; i < arguments.Count; i++)
        {
            FieldSlot slot = hash.Find(arguments[i]);
            context.Reply.Integer(slot.Exists ? ExpiryCommands.Express(context, hash.ExpiryOf(slot), unit) : NoField);
        }
    }

    private static void Persist(CommandContext context, CommandArguments arguments)
    {
        CommandArguments fields = FieldsAt(arguments, 2);
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            FieldSlot slot = hash.Find(fields[i]);
            context.Reply.Integer(!slot.Exists ? NoField : slot.StoredExpiry == 0 ? NoExpiry : Applied);
            if (slot.Exists)
                hash.SetExpiry(slot, fields[i], expiry: 0);
        }
    }

    private static void GetAndExpire(CommandContext context, CommandArguments arguments)
    {
        int keyword = FindKeyword(arguments, start: 2);
        FieldOptions options = FieldOptions.Parse(arguments, end: keyword, isSet: false);
        CommandArguments fields = FieldsAt(arguments, keyword);
        long? expiry = options.ParseExpiry(context, arguments) ?? (options.Persists ? 0 : null);
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            if (HashCommands.ReplyWithValue(context, hash, fields[i]) is { Exists: true } slot && expiry is { } time)
                hash.SetExpiry(slot, fields[i], time);
        }
    }

    private static void GetAndRemove(CommandContext context, CommandArguments arguments)
    {
        CommandArguments fields = FieldsAt(arguments, 2);
        Hash hash = Hash.Open(context, arguments[1]);
        context.Reply.Array(fields.Count);
        for (int i = 0; i < fields.Count; i++)
        {
            if (HashCommands.ReplyWithValue(context, hash, fields[i]) is { Exists: true } slot)
                hash.Remove(slot, fields[i]);
        }
    }

    private static void Set(CommandContext context, CommandArguments arguments)
    {
        int keyword = FindKeyword(arguments, start: 2);
        FieldOptions options = FieldOptions.Parse(arguments, end: keyword, isSet: true);
        CommandArguments pairs = FieldsAt(arguments, keyword, width: 2);
        long expiry = options.ParseExpiry(context, arguments) ?? 0;
        Hash hash = Hash.Open(context, arguments[1]);
        bool applies = options.KeyMustExist is not { } mustExist || mustExist == (hash.Items is not null);
        for (int i = 0; applies && options.FieldsMustExist is not null && i < pairs.Count; i += 2)
            applies = hash.Find(pairs[i]).Exists == options.FieldsMustExist;
        for (int i = 0; applies && i < pairs.Count; i += 2)
        {
            FieldSlot slot = hash.Find(pairs[i]);
            if (!hash.IsPast(expiry))
                hash.Set(slot, pairs[i], pairs[i + 1], options.KeepsExpiry ? hash.ExpiryOf(slot) : expiry);
            else if (slot.Exists)
                hash.Remove(slot, pairs[i]);
        }

        if (applies && expiry != 0)
            hash.NoteExpiry(expiry);
        context.Reply.Integer(applies);
    }

    /// <summary>Returns the index of <c>FIELDS</c>, which follows the options.</summary>
    private static int FindKeyword(CommandArguments arguments, int start)
    {
        while (start < arguments.Count && !arguments.IsOption(start, "FIELDS"u8))
            start++;
        return start < arguments.Count ? start : throw WrongCount();
    }

    /// <summary>Returns the arguments after <c>FIELDS count</c>, of which each field has <paramref name="width"/>.</summary>
    private static CommandArguments FieldsAt(CommandArguments arguments, int keyword, int width = 1)
    {
        long count = arguments.Is(keyword, "FIELDS"u8) ? arguments.Integer(keyword + 1) : throw CommandException.Syntax();
        CommandArguments fields = arguments.From(keyword + 2);
        return count > 0 && count <= fields.Count && count * width == fields.Count ? fields : throw WrongCount();
    }

    private static CommandException WrongCount() => new("ERR numfields should be greater than 0 and match the provided number of fields");
}
