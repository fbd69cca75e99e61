using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Databases;

/// <summary>Translates the commands of Redis on whole databases to <see cref="DatabaseCommands"/>, for transactions and scripts.</summary>
internal static class DatabaseCalls
{
    private const int MaxNameBytes = 32;

    /// <summary>Returns the engine's command for a command of Redis, or null if that is not one on a whole database.</summary>
    public static CommandSpec? Find(ReadOnlySpan<byte> name)
    {
        // SCAN visits all shards too.
        if (Ascii.EqualsIgnoreCase(name, "CLUSTERSCAN"u8))
            name = "SCAN"u8;
        Span<byte> prefixed = stackalloc byte[MaxNameBytes];
        int start = Encoding.ASCII.GetBytes(DatabaseCommands.Prefix, prefixed);
        return name.TryCopyTo(prefixed[start..]) ? CommandTable.Standard.Find(prefixed[..(start + name.Length)]) : null;
    }

    /// <summary>Writes the translation of a command that <see cref="Find"/> knows.</summary>
    /// <param name="arguments">The command.</param>
    /// <param name="databases">Returns the keyspace of each database.</param>
    /// <param name="command">The destination.</param>
    /// <exception cref="CommandException">An argument is invalid.</exception>
    public static void Translate(CommandArguments arguments, Func<IReadOnlyList<string>> databases, CommandWriter command)
    {
        command.Add(Find(arguments[0])!.Name);
        if (arguments.Is(0, "SWAPDB"u8) && arguments.Count == 3)
        {
            (long first, long second) = (ParseIndex(arguments, 1, "first"), ParseIndex(arguments, 2, "second"));
            command.Add(KeyspaceOf(first, databases())).Add(KeyspaceOf(second, databases()));
        }
        else if (arguments.Is(0, "FLUSHDB"u8) || arguments.Is(0, "FLUSHALL"u8))
        {
            CheckFlushOptions(arguments);
            foreach (string keyspace in arguments.Is(0, "FLUSHALL"u8) ? databases() : [])
                command.Add(keyspace);
        }
        else if (arguments.Is(0, "CLUSTERSCAN"u8) && KeyScan.Parse(arguments, allowsSlot: true).Slot is not null)
        {
            throw new CommandException("ERR CLUSTERSCAN has no SLOT option in a script");
        }
        else
        {
            for (int i = 1; i < arguments.Count; i++)
                command.Add(arguments[i]);
        }
    }

    /// <summary>Describes a valid command that removes or replaces whole databases, and returns null for any other.</summary>
    /// <param name="arguments">The command of Redis.</param>
    /// <param name="keyspace">The keyspace of the selected database.</param>
    public static string? DescribeIfDestructive(CommandArguments arguments, string keyspace) =>
        arguments.Is(0, "FLUSHDB"u8) ? $"FLUSHDB on keyspace '{keyspace}'"
        : arguments.Is(0, "FLUSHALL"u8) ? "FLUSHALL"
        : arguments.Is(0, "SWAPDB"u8) ? $"SWAPDB {arguments.Integer(1)} {arguments.Integer(2)}"
        : null;

    /// <exception cref="CommandException">There is no such database.</exception>
    public static string KeyspaceOf(long database, IReadOnlyList<string> databases) =>
        database >= 0 && database < databases.Count ? databases[(int)database] : throw new CommandException("ERR DB index is out of range");

    /// <exception cref="CommandException">The options of FLUSHDB or FLUSHALL are invalid.</exception>
    public static void CheckFlushOptions(CommandArguments arguments)
    {
        if (arguments.Count > 2 || (arguments.Count == 2 && !arguments.Is(1, "SYNC"u8) && !arguments.Is(1, "ASYNC"u8)))
            throw CommandException.Syntax();
    }

    private static long ParseIndex(CommandArguments arguments, int index, string which) =>
        NumberText.TryParse(arguments[index], out long number) && number == (int)number
            ? number
            : throw new CommandException($"ERR invalid {which} DB index");
}
