using System.Collections.Frozen;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Following.Links;
using Grid.Formats.Aof;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Translates the writes of a replication stream to commands of the engine, and finds their shards. Not thread-safe.</summary>
/// <param name="settings">The link's settings.</param>
/// <param name="target">Routes keys.</param>
/// <param name="functions">The stored libraries, or null if this stream's are not followed.</param>
/// <param name="stale">Receives the keys that must be copied from the source, because a command cannot be replayed.</param>
internal sealed class CommandTranslator(SourceSettings settings, IFollowTarget target, FunctionLibraries? functions, StaleKeys stale)
{
    /// <summary>The writes that the engine lacks, but that are translated, copied, or reach a replica in another form.</summary>
    private static readonly FrozenSet<string> Translated = FrozenSet.Create(
        StringComparer.OrdinalIgnoreCase,
        "DELEX", "FLUSHALL", "FLUSHDB", "FUNCTION", "INCREX", "MIGRATE", "MOVE", "RESTORE-ASKING", "SFLUSH", "SWAPDB", "TRIMSLOTS",
        "XCFGSET", "XIDMPRECORD", "XNACK");

    private readonly ReusableBuffer _encoded = new();
    private readonly PooledList<(int Start, int Length)> _ranges = [];
    private readonly CommandKeys _keys = new();

    /// <summary>Returns whether Grid can follow a source on which clients call a command that writes.</summary>
    public static bool Supports(string name) => Translated.Contains(name) || CommandTable.Standard.Find(Encoding.UTF8.GetBytes(name)) is not null;

    /// <exception cref="IOException">The argument is not the number of a database.</exception>
    public static int DatabaseAt(LoggedCommand command, int index) =>
        NumberText.TryParse(command[index].Span, out long number) && number is >= 0 and <= int.MaxValue
            ? (int)number
            : throw new IOException($"The source sent {command.Name} with an invalid database.");

    public static FollowException Unsupported(LoggedCommand command, string reason) => new(
        $"Grid cannot apply the source's command {CommandException.Quote(command[0].Span).ToUpperInvariant()} " +
        $"'{CommandException.Quote(command[1].Span)}': {reason}. Stop using it, then run `grid follow stop` and `grid follow --replace`.");

    /// <summary>Adds a command to the round's open group.</summary>
    /// <param name="name">The command's name in uppercase.</param>
    /// <param name="command">The command.</param>
    /// <param name="database">The selected database.</param>
    /// <param name="round">The destination.</param>
    /// <returns>False if Grid lacks the command. The caller must then call <see cref="AddStale"/> for each of its keys.</returns>
    /// <exception cref="FollowException">Grid cannot apply the command.</exception>
    /// <exception cref="ResyncException">The command uses data that Grid does not have.</exception>
    public bool TryAdd(ReadOnlySpan<char> name, LoggedCommand command, int database, CommandRound round)
    {
        switch (name)
        {
            case "FUNCTION":
                AddFunctionChange(command, round);
                return true;
            case "SWAPDB" when settings.Databases.ContainsKey(DatabaseAt(command, 1)) || settings.Databases.ContainsKey(DatabaseAt(command, 2)):
                throw new ResyncException("The source swapped two databases");

            // PFCOUNT is replicated because it caches its result, which Grid does not.
            case "SWAPDB" or "PFCOUNT":
                return true;
            case "RESTORE-ASKING" or "CLUSTER" or "TRIMSLOTS" or "SFLUSH":
                throw new ResyncException($"The source moved or cleared slots ({name})");
            case "MOVE":
                AddTransfer(command, database, DatabaseAt(command, 2), round);
                return true;
            case "COPY":
                int option = Enumerable.Range(3, Math.Max(command.Count - 3, 0)).FirstOrDefault(index => LogDialect.Is(command[index], "DB"));
                AddTransfer(command, database, option == 0 ? database : DatabaseAt(command, option + 1), round);
                return true;
        }

        if (settings.KeyspaceOf(database) is not { } keyspace)
            return true;
        if (!command.IsWhole)
        {
            AddOversized(command, keyspace, round);
            return true;
        }

        return NeedsDialect(name, command)
            ? TryAddInDialect(name.ToString(), command, keyspace, round)
            : TryAddEncoded(keyspace, Encode(command), round, isDetermined: IsDetermined(name, command));
    }

    /// <summary>Adds a change of a key to the round's open group whose result must be copied from the source.</summary>
    public void AddStale(string keyspace, ReadOnlySpan<byte> key, CommandRound round)
    {
        stale.Add(keyspace, key);
        round.Touch(target.ShardOf(keyspace, key));
    }

    /// <summary>Spares the most frequent commands the cost of a translation.</summary>
    private static bool NeedsDialect(ReadOnlySpan<char> name, LoggedCommand command) => name switch
    {
        "SET" => command.Count > 3 && !(command.Count == 5 && LogDialect.Is(command[3], "PXAT")),
        "XADD" or "XTRIM" or "XCFGSET" or "XIDMPRECORD" or "MSETEX" or "DELEX" or "HSETEX" or "HPEXPIREAT" => true,
        _ => false,
    };

    /// <summary>Returns whether the command and the data determine the result.</summary>
    private static bool IsDetermined(ReadOnlySpan<char> name, LoggedCommand command)
    {
        // The order of a search, and so a COUNT, depends on the server. Distances depend on its math library.
        if (name is "GEOSEARCHSTORE" or "GEORADIUS" or "GEORADIUSBYMEMBER")
            return false;

        // Patterns can read any key, ties stay in the order of the server's hash table, and text can follow its locale.
        for (int i = 2; name is "SORT" && i < command.Count; i++)
        {
            if (LogDialect.Is(command[i], "BY") || LogDialect.Is(command[i], "GET") || LogDialect.Is(command[i], "ALPHA"))
                return false;
        }

        return true;
    }

    private bool TryAddInDialect(string name, LoggedCommand command, string keyspace, CommandRound round)
    {
        ReadOnlyMemory<byte>[] words = [.. Enumerable.Range(0, command.Count).Select(index => command[index])];
        if (LogDialect.HasNoEffect(name, words))
            return true;
        bool isDetermined = !(name is "XADD" or "XTRIM" && LogDialect.HasInexactThreshold(words));
        foreach (ReadOnlyMemory<byte>[] step in LogDialect.Translate(name, words).DefaultIfEmpty(words))
        {
            CommandWriter encoded = step.Aggregate(Start(), static (writer, word) => writer.Add(word.Span));
            if (!TryAddEncoded(keyspace, encoded.Written, round, isDetermined))
                return false;
        }

        return true;
    }

    private bool TryAddEncoded(string keyspace, ReadOnlySpan<byte> encoded, CommandRound round, bool isDetermined = true)
    {
        CommandArguments arguments = CommandArguments.Parse(encoded, _ranges);
        if (FindWrite(arguments) is not { } spec || _keys.Find(keyspace, spec, arguments) is not { Count: > 0 } uses)
            return false;
        foreach (KeyUse use in uses)
            AddKey(use.Keyspace, arguments[use.Index], round, isStale: use.IsWritten && !isDetermined);
        if (isDetermined)
            round.Add(keyspace, encoded);
        return true;
    }

    /// <summary>Adds a command of which the reader has dropped arguments.</summary>
    private void AddOversized(LoggedCommand command, string keyspace, CommandRound round)
    {
        int count = Math.Min(command.Count, LoggedCommand.ArgumentsKeptMax);
        CommandArguments arguments = CommandArguments.Parse(Encode(command, count), _ranges);
        CommandSpec? spec = FindWrite(arguments);
        List<KeyUse> uses = spec is null ? [] : _keys.Find(keyspace, spec, arguments);

        // Only a command with one key is known to have none among the uncounted arguments.
        bool hasAllKeys = count == command.Count || spec is { KeyFinder: null, Keys.Last: > 0 };
        if (uses.Count == 0 || !hasAllKeys || uses.Exists(use => !command.IsKept(use.Index)))
            throw new ResyncException($"The source's command {CommandException.Quote(command[0].Span)} exceeds Grid's size limits");
        foreach (KeyUse use in uses)
            AddKey(use.Keyspace, arguments[use.Index], round, isStale: use.IsWritten);
    }

    private static CommandSpec? FindWrite(CommandArguments arguments) =>
        CommandTable.Standard.Find(arguments[0]) is { CanWrite: true } spec && !spec.Name.StartsWith("GRID.", StringComparison.Ordinal)
            ? spec
            : null;

    /// <summary>A key that Grid cannot have is stale too, so that no command uses it.</summary>
    private void AddKey(string keyspace, ReadOnlySpan<byte> key, CommandRound round, bool isStale = false)
    {
        if (isStale || !StaleKeys.IsValid(key))
            AddStale(keyspace, key, round);
        else
            round.Touch(target.ShardOf(keyspace, key));
    }

    /// <summary>Adds MOVE or COPY, whose destination can be in another database.</summary>
    private void AddTransfer(LoggedCommand command, int from, int to, CommandRound round)
    {
        (string? source, string? destination, bool moves) = (settings.KeyspaceOf(from), settings.KeyspaceOf(to), LogDialect.Is(command[0], "MOVE"));
        ReadOnlySpan<byte> key = command[1].Span, newKey = command[moves ? 1 : 2].Span;
        if (source is null && destination is not null)
            AddStale(destination, newKey, round);
        if (source is null || (destination is null && !moves))
            return;
        AddKey(source, key, round);
        if (destination is null)
        {
            round.Add(source, Start().Add("DEL"u8).Add(key).Written);
            return;
        }

        AddKey(destination, newKey, round);
        if (moves)
            AddMove(key, source, destination, round);
        else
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
        round.Touch(target.ShardOf(FunctionEntry.Keyspace, FunctionEntry.Key));
        foreach (byte[] change in functions.TakeCommands())
            round.Add(FunctionEntry.Keyspace, change);
    }

    private ReadOnlySpan<byte> Encode(LoggedCommand command, int? count = null)
    {
        CommandWriter writer = Start();
        for (int i = 0; i < (count ?? command.Count); i++)
            writer.Add(command[i].Span);
        return writer.Written;
    }

    private CommandWriter Start()
    {
        _encoded.Clear();
        return new CommandWriter(_encoded.Buffer);
    }
}
