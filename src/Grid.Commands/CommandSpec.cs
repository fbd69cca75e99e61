using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>Runs a command whose number of arguments has been checked. It writes one reply or throws <see cref="CommandException"/>.</summary>
/// <remarks>A handler validates its arguments and the types of its keys before its first write.</remarks>
internal delegate void CommandHandler(CommandContext context, CommandArguments arguments);

/// <summary>Adds the indexes of a command's keys to a list. It must tolerate invalid arguments.</summary>
internal delegate void KeyFinder(CommandArguments arguments, PooledList<int> indexes);

/// <summary>Starts the searches that a sequence of commands will make in the collection of an entry. It must tolerate invalid arguments.</summary>
internal delegate void SearchForecast(CommandContext context, Entry entry, CommandSequence commands);

/// <summary>The permissions that a command needs on its keyspace.</summary>
[Flags]
internal enum KeyAccess
{
    None = 0,
    Read = 1,
    Write = 2,
    Delete = 4,
    Scan = 8,

    /// <summary>Read the keyspace's metadata. Any other permission implies it.</summary>
    View = 16,
    All = Read | Write | Delete | Scan | View,
}

/// <summary>Formats <see cref="KeyAccess"/> for errors.</summary>
internal static class KeyAccessText
{
    /// <summary>Returns the permissions as a grant lists them. Any of them implies View, which a grant on a keyspace cannot list.</summary>
    public static string ToGrantText(this KeyAccess access) => (access == KeyAccess.View ? KeyAccess.Read : access & ~KeyAccess.View)
        .ToString().Replace(" ", "", StringComparison.Ordinal).ToLowerInvariant();
}

/// <summary>Describes a command.</summary>
/// <param name="Name">The name in uppercase.</param>
/// <param name="Arity">The number of arguments including the name, or its negation if that is the minimum.</param>
/// <param name="Access">The permissions that it needs. A command that returns stored data needs <see cref="KeyAccess.Read"/>.</param>
/// <param name="Handler">The implementation.</param>
internal sealed record CommandSpec(string Name, int Arity, KeyAccess Access, CommandHandler Handler)
{
    /// <summary>Whether the command can write. Set it for a command that only calls others and needs no permission of its own.</summary>
    public bool CanWrite { get; init; } = (Access & (KeyAccess.Write | KeyAccess.Delete)) != 0;

    /// <summary>How far a call may exceed a memory limit because it runs this command.</summary>
    public LimitExemption Exemption { get; } = LimitExemptions.Of(Name);

    /// <summary>Whether the command is one of the <see cref="GroupableCommands"/>. Set it for one that only calls others.</summary>
    public bool IsGroupable { get; init; } = GroupableCommands.Contains(Name);

    /// <summary>The indexes of the first and last key, and the distance between keys. A negative index counts from the end.</summary>
    public (int First, int Last, int Step) Keys { get; init; } = (1, 1, 1);

    /// <summary>Replaces <see cref="Keys"/> if the positions depend on the arguments.</summary>
    public KeyFinder? KeyFinder { get; init; }

    /// <summary>Runs before a sequence of this command, only to make that faster.</summary>
    public SearchForecast? SearchAhead { get; init; }

    public bool Accepts(int arguments) => Arity < 0 ? arguments >= -Arity : arguments == Arity;

    /// <summary>Adds the indexes of the keys. A first index of 0 means that the command has none.</summary>
    public void FindKeys(CommandArguments arguments, PooledList<int> indexes)
    {
        if (KeyFinder is not null)
        {
            KeyFinder(arguments, indexes);
            return;
        }

        int last = Math.Min(Keys.Last < 0 ? arguments.Count + Keys.Last : Keys.Last, arguments.Count - 1);
        for (int index = Keys.First; index > 0 && index <= last; index += Keys.Step)
            indexes.Add(index);
    }
}
