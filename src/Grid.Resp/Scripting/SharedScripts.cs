using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;
using Grid.Formats.Commands;

namespace Grid.Resp.Scripting;

/// <summary>
/// The shard's side of SCRIPT LOAD: a hash from SHA-1 to text in its hidden keyspace, where a port finds the scripts that other ports have
/// loaded. The commands are <c>GRID.SCRIPTS ADD sha text</c>, <c>GRID.SCRIPTS GET sha</c> and <c>GRID.SCRIPTS FLUSH</c>.
/// </summary>
internal static class SharedScripts
{
    /// <summary>The limits from which a new script displaces others.</summary>
    public const int MaxScripts = 10_000, MaxBytes = 32 << 20;

    public static CommandSpec Command { get; } = new("GRID.SCRIPTS", -2, KeyAccess.None, Run) { CanWrite = true, Keys = (0, 0, 1) };

    /// <summary>The key of the hash, which also selects its shard.</summary>
    public static ReadOnlySpan<byte> Key => "scripts"u8;

    private static void Run(CommandContext context, CommandArguments arguments)
    {
        if (context.Principal != 0)
            throw new CommandException("NOPERM Only the Redis port can use the loaded scripts");
        Entry entry = context.Transaction.OpenStaged(Key);
        if (arguments.Is(1, "FLUSH"u8))
            context.Reply.Integer(entry.Delete());
        else if (arguments.Is(1, "ADD"u8) && arguments.Count == 4)
            context.Reply.Integer(Add(context, entry, arguments));
        else if (!arguments.Is(1, "GET"u8) || arguments.Count != 3)
            throw CommandException.Syntax();
        else if (entry.Find(EntryType.Hash) is { } scripts && scripts.TryGet(arguments[2], out ReadOnlySpan<byte> text))
            context.Reply.Bulk(text);
        else
            context.Reply.Null();
    }

    private static bool Add(CommandContext context, Entry entry, CommandArguments arguments)
    {
        Collection scripts = entry.FindOrCreate(EntryType.Hash);
        if (scripts.Find(arguments[2], out _))
            return false;
        for (long bytes = entry.StoredBytes + arguments[3].Length; scripts.Count >= MaxScripts || (bytes > MaxBytes && scripts.Count > 1);)
        {
            long victim = context.NextRandom(scripts.Count);
            bytes -= scripts[victim].PackedLength;
            scripts.RemoveRange(victim, 1);
        }

        return scripts.Put(arguments[2], arguments[3]);
    }
}
