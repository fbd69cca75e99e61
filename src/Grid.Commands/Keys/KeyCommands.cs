using Grid.Commands.Streams;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Commands.Keys;

/// <summary>Commands for entries of any type.</summary>
internal static class KeyCommands
{
    private const int MaxEmbeddedStringBytes = 44;

    public static CommandSpec[] All =>
    [
        new("DEL", -2, KeyAccess.Delete, Delete) { Keys = (1, -1, 1) },
        new("UNLINK", -2, KeyAccess.Delete, Delete) { Keys = (1, -1, 1) },
        new("EXISTS", -2, KeyAccess.Read, Exists) { Keys = (1, -1, 1) },
        new("TOUCH", -2, KeyAccess.Read, Exists) { Keys = (1, -1, 1) },
        new("TYPE", 2, KeyAccess.Read, static (c, a) => c.Reply.Status(TypeNames.Of(c.Open(a[1]).Type))),
        new("RENAME", 3, KeyAccess.Read | KeyAccess.Write | KeyAccess.Delete, Rename) { Keys = (1, 2, 1) },
        new("RENAMENX", 3, KeyAccess.Read | KeyAccess.Write | KeyAccess.Delete, RenameIfAbsent) { Keys = (1, 2, 1) },
        new("COPY", -3, KeyAccess.Read, Copy) { Keys = (1, 2, 1), CanWrite = true },
        new("GRID.MOVE", 3, KeyAccess.Read | KeyAccess.Delete, Move),
        new("OBJECT", -2, KeyAccess.Read, Inspect) { Keys = (2, 2, 1) },
        new("MEMORY", -2, KeyAccess.Read, Measure) { Keys = (2, 2, 1) },
    ];

    private static void Delete(CommandContext context, CommandArguments arguments)
    {
        int deleted = 0;
        for (int i = 1; i < arguments.Count; i++)
            deleted += context.Open(arguments[i]).Delete() ? 1 : 0;
        context.Reply.Integer(deleted);
    }

    private static void Exists(CommandContext context, CommandArguments arguments)
    {
        int found = 0;
        for (int i = 1; i < arguments.Count; i++)
            found += context.Open(arguments[i]).Exists ? 1 : 0;
        context.Reply.Integer(found);
    }

    private static void Rename(CommandContext context, CommandArguments arguments)
    {
        TryRename(context, arguments, replaces: true);
        context.Reply.Ok();
    }

    private static void RenameIfAbsent(CommandContext context, CommandArguments arguments) =>
        context.Reply.Integer(TryRename(context, arguments, replaces: false));

    private static bool TryRename(CommandContext context, CommandArguments arguments, bool replaces)
    {
        Entry source = context.Open(arguments[1]), destination = context.Open(arguments[2]);
        if (!source.Exists)
            throw new CommandException("ERR no such key");
        return source != destination && TryMove(source, destination, replaces);
    }

    /// <summary><c>COPY source destination [KEYSPACE name] [REPLACE]</c>. The RESP port translates <c>DB</c> to <c>KEYSPACE</c>.</summary>
    private static void Copy(CommandContext context, CommandArguments arguments)
    {
        (string keyspace, bool replaces) = (context.Keyspace, false);
        for (int i = 3; i < arguments.Count; i++)
        {
            if (arguments.Is(i, "REPLACE"u8))
                replaces = true;
            else if (arguments.IsOption(i, "KEYSPACE"u8))
                keyspace = arguments.Keyspace(++i, keyspace);
            else if (arguments.IsOption(i, "DB"u8))
                throw new CommandException($"ERR database {arguments.Integer(i + 1)} is not known here; use KEYSPACE and a name instead of DB");
            else
                throw CommandException.Syntax();
        }

        Entry source = context.Open(arguments[1]);
        context.Reply.Integer(TryCopy(source, OpenDestination(context, source, keyspace, arguments[2]), replaces));
    }

    /// <summary><c>GRID.MOVE key keyspace</c>, which is <c>MOVE</c> with a name instead of a database number.</summary>
    private static void Move(CommandContext context, CommandArguments arguments)
    {
        Entry source = context.Open(arguments[1]);
        Entry destination = OpenDestination(context, source, arguments.Keyspace(2, context.Keyspace), arguments[1]);
        context.Reply.Integer(TryMove(source, destination, replaces: false));
    }

    private static Entry OpenDestination(CommandContext context, Entry source, string keyspace, ReadOnlySpan<byte> key)
    {
        context.Demand(keyspace, KeyAccess.Write);
        Entry destination = context.Transaction.Open(keyspace, key);
        return destination != source ? destination : throw new CommandException("ERR source and destination objects are the same");
    }

    /// <summary>Moves a value and its expiry. If the log cannot refer to the stored value, it is copied.</summary>
    internal static bool TryMove(Entry source, Entry destination, bool replaces)
    {
        if (source.Type is null || (destination.Exists && !replaces) || !destination.CanTake(source))
            return TryCopy(source, destination, replaces) && source.Delete();
        destination.Take(source);
        return true;
    }

    /// <summary>Copies a value and its expiry. The limits on a call's changes apply.</summary>
    private static bool TryCopy(Entry source, Entry destination, bool replaces)
    {
        if (source.Type is not { } type || (destination.Exists && !replaces))
            return false;
        if (type == EntryType.String)
        {
            source.TryGetString(out ReadOnlySpan<byte> value);
            destination.SetString(value);
        }
        else if (destination.TryCopyTree(source))
        {
            return true;
        }
        else
        {
            destination.Delete();
            Collection items = source.Find(type)!;
            destination.FindOrCreate(type).AppendAll(items);
        }

        destination.SetExpiry(source.ExpiresAtMs);
        return true;
    }

    private static void Inspect(CommandContext context, CommandArguments arguments)
    {
        if (arguments.IsSubcommand("HELP"u8, 2))
        {
            context.Reply.Help("OBJECT <subcommand> [<arg> ...]. Subcommands are:", "ENCODING <key>", "REFCOUNT <key>", "HELP");
            return;
        }

        bool isEncoding = arguments.IsSubcommand("ENCODING"u8, 3);
        if (!isEncoding && !arguments.IsSubcommand("REFCOUNT"u8, 3))
            throw CommandException.UnknownSubcommand(arguments[1], "OBJECT");
        Entry entry = context.Open(arguments[2]);
        if (!entry.Exists)
            context.Reply.Null();
        else if (isEncoding)
            context.Reply.Bulk(EncodingOf(entry));
        else
            context.Reply.Integer(1);
    }

    /// <summary><c>MEMORY USAGE key [SAMPLES count]</c>. The size is known without sampling.</summary>
    private static void Measure(CommandContext context, CommandArguments arguments)
    {
        if (!arguments.Is(1, "USAGE"u8))
            throw CommandException.UnknownSubcommand(arguments[1], "MEMORY");
        if (arguments.Count == 2)
            throw CommandException.WrongArity("memory|usage");
        if (arguments.Count > 3 && (arguments.Count != 5 || !arguments.Is(3, "SAMPLES"u8) || arguments.Integer(4) < 0))
            throw CommandException.Syntax();
        Entry entry = context.Open(arguments[2]);
        if (entry.Exists)
            context.Reply.Integer(entry.StoredBytes + entry.Growth);
        else
            context.Reply.Null();
    }

    /// <summary>Returns the name of the Valkey encoding that is closest to how the entry is stored.</summary>
    private static ReadOnlySpan<byte> EncodingOf(Entry entry)
    {
        EntryType type = entry.Type!.Value;
        if (type == EntryType.String)
        {
            entry.TryGetString(out ReadOnlySpan<byte> value);
            return NumberText.TryParse(value, out long _) ? "int"u8 : value.Length <= MaxEmbeddedStringBytes ? "embstr"u8 : "raw"u8;
        }

        Collection items = entry.Find(type)!;
        return (type, items.IsTree) switch
        {
            (EntryType.Stream, _) => "stream"u8,
            (EntryType.Set, false) when HasOnlyIntegers(items) => "intset"u8,
            (ExpiringHashLayout.Type, false) => "listpackex"u8,
            (_, false) => "listpack"u8,
            (EntryType.List, _) => "quicklist"u8,
            (EntryType.SortedSet, _) => "skiplist"u8,
            _ => "hashtable"u8,
        };
    }

    private static bool HasOnlyIntegers(Collection set)
    {
        for (long rank = 0; rank < set.Count; rank++)
        {
            if (!NumberText.TryParse(set[rank].Key, out long _))
                return false;
        }

        return true;
    }
}
