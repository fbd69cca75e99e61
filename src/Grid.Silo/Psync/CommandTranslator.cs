using System.Collections.Frozen;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Aof;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Replication.Following;
using Grid.Resp.Commands;
using Grid.Silo.Following;

namespace Grid.Silo.Psync;

/// <summary>Translates the writes of a replication stream to commands of the engine, and finds their shards. Not thread-safe.</summary>
/// <param name="settings">The link's settings.</param>
/// <param name="target">Routes keys.</param>
/// <param name="functions">The stored libraries, or null if this stream's are not followed.</param>
internal sealed class CommandTranslator(SourceSettings settings, IFollowTarget target, FunctionLibraries? functions)
{
    /// <summary>The writes that the engine lacks, but that are translated or reach a replica in another form.</summary>
    private static readonly FrozenSet<string> Translated = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase,
        "DELEX", "FLUSHALL", "FLUSHDB", "FUNCTION", "INCREX", "MIGRATE", "MOVE", "RESTORE-ASKING", "SFLUSH", "SWAPDB", "TRIMSLOTS");

    private readonly ReusableBuffer _encoded = new();
    private readonly List<(int Start, int Length)> _ranges = [];
    private readonly List<int> _keys = [];

    /// <summary>Returns whether Grid can follow a source on which clients call a command that writes.</summary>
    public static bool Supports(string name) => Translated.Contains(name) || CommandTable.Standard.Find(Encoding.UTF8.GetBytes(name)) is not null;

    /// <exception cref="IOException">The argument is not the number of a database.</exception>
    public static int DatabaseAt(LoggedCommand command, int index) =>
        NumberText.TryParse(command[index].Span, out long number) && number is >= 0 and <= int.MaxValue
            ? (int)number
            : throw new IOException($"The source sent {command.Name} with an invalid database.");

    /// <summary>Adds a command to the round's open group.</summary>
    /// <param name="name">The command's name in uppercase.</param>
    /// <param name="command">The command.</param>
    /// <param name="database">The selected database.</param>
    /// <param name="round">The destination.</param>
    /// <exception cref="FollowException">Grid cannot apply the command.</exception>
    /// <exception cref="ResyncException">The command uses data that Grid does not have.</exception>
    public void Add(ReadOnlySpan<char> name, LoggedCommand command, int database, CommandRound round)
    {
        switch (name)
        {
            case "FUNCTION":
                AddFunctionChange(command, round);
                return;
            case "SWAPDB" when settings.Databases.ContainsKey(DatabaseAt(command, 1)) || settings.Databases.ContainsKey(DatabaseAt(command, 2)):
                throw new ResyncException("The source swapped two databases");
            case "SWAPDB":
                return;
            case "RESTORE-ASKING" or "CLUSTER" or "TRIMSLOTS" or "SFLUSH":
                throw new ResyncException($"The source moved or cleared slots ({name})");
            case "MOVE":
                AddTransfer(command, database, DatabaseAt(command, 2), round);
                return;
            case "COPY":
                int option = Enumerable.Range(3, Math.Max(command.Count - 3, 0)).FirstOrDefault(index => LogDialect.Is(command[index], "DB"));
                AddTransfer(command, database, option == 0 ? database : DatabaseAt(command, option + 1), round);
                return;
        }

        if (settings.KeyspaceOf(database) is not { } keyspace)
            return;
        if (!command.IsWhole)
            throw Unsupported(command, "it exceeds Grid's size limits");
        if (name is "XADD" or "XTRIM" or "MSETEX" or "DELEX" || (name is "SET" && command.Count > 3 && !LogDialect.Is(command[3], "PXAT")))
        {
            ReadOnlyMemory<byte>[] words = [.. Enumerable.Range(0, command.Count).Select(index => command[index])];
            foreach (ReadOnlyMemory<byte>[] step in LogDialect.Translate(name.ToString(), words).DefaultIfEmpty(words))
                AddEncoded(command, keyspace, step.Aggregate(Start(), static (writer, word) => writer.Add(word.Span)).Written, round);
            return;
        }

        AddEncoded(command, keyspace, Encode(command), round);

        // Its patterns can name any key.
        for (int shard = 0; name is "SORT" && shard < target.ShardCount; shard++)
            round.Touch(shard);
    }

    private static FollowException Unsupported(LoggedCommand command, string reason) => new(
        $"Grid cannot apply the source's command {CommandException.Quote(command[0].Span).ToUpperInvariant()} " +
        $"'{CommandException.Quote(command[1].Span)}': {reason}. Stop using it, then run `grid follow stop` and `grid follow --replace`.");

    private void AddEncoded(LoggedCommand command, string keyspace, ReadOnlySpan<byte> encoded, CommandRound round)
    {
        CommandArguments arguments = CommandArguments.Parse(encoded, _ranges);
        if (CommandTable.Standard.Find(arguments[0]) is not { } spec || spec.Name.StartsWith("GRID.", StringComparison.Ordinal))
            throw Unsupported(command, "Grid has no such command");

        // PFCOUNT is replicated because it caches its result, which Grid does not.
        if (spec.Name == "PFCOUNT")
            return;
        _keys.Clear();
        spec.FindKeys(arguments, _keys);
        if (!spec.CanWrite || _keys.Count == 0)
            throw Unsupported(command, "it changes no key in Grid");
        foreach (int key in _keys)
            round.Touch(target.ShardOf(keyspace, arguments[key]));
        round.Add(keyspace, encoded);
    }

    /// <summary>Adds MOVE or COPY, whose destination can be in another database.</summary>
    private void AddTransfer(LoggedCommand command, int from, int to, CommandRound round)
    {
        (string? source, string? destination, bool moves) = (settings.KeyspaceOf(from), settings.KeyspaceOf(to), LogDialect.Is(command[0], "MOVE"));
        ReadOnlySpan<byte> key = command[1].Span, newKey = command[moves ? 1 : 2].Span;
        if (source is null && destination is not null)
            throw new ResyncException($"The source took a key from database {from}, which is not followed");
        if (source is null)
            return;
        if (destination is not null)
        {
            round.Touch(target.ShardOf(source, key));
            round.Touch(target.ShardOf(destination, newKey));
        }

        if (moves && destination is null)
            AddEncoded(command, source, Start().Add("DEL"u8).Add(key).Written, round);
        else if (moves)
            AddMove(key, source, destination!, round);
        else if (destination is not null)
            round.Add(source, Start().Add("COPY"u8).Add(key).Add(newKey).Add("KEYSPACE"u8).Add(destination).Add("REPLACE"u8).Written);
    }

    /// <summary>Deletes the destination first, because Valkey's MOVE can replace it.</summary>
    private void AddMove(ReadOnlySpan<byte> key, string source, string destination, CommandRound round)
    {
        round.Add(destination, Start().Add("DEL"u8).Add(key).Written);
        round.Add(source, Start().Add("GRID.MOVE"u8).Add(key).Add(destination).Written);
    }

    private void AddFunctionChange(LoggedCommand command, CommandRound round)
    {
        if (functions is null)
            return;
        if (!command.IsWhole || !functions.Apply(CommandArguments.Parse(Encode(command), _ranges)))
            throw Unsupported(command, "Grid has no such subcommand");
        round.Touch(target.ShardOf(FunctionStore.Keyspace, FunctionStore.Key));
        foreach (byte[] change in functions.TakeCommands())
            round.Add(FunctionStore.Keyspace, change);
    }

    private ReadOnlySpan<byte> Encode(LoggedCommand command)
    {
        CommandWriter writer = Start();
        for (int i = 0; i < command.Count; i++)
            writer.Add(command[i].Span);
        return writer.Written;
    }

    private CommandWriter Start()
    {
        _encoded.Clear();
        return new CommandWriter(_encoded.Buffer);
    }
}
