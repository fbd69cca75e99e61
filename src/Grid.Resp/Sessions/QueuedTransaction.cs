using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>The commands between MULTI and EXEC. Not thread-safe.</summary>
/// <param name="keyspace">The keyspace at the time of MULTI.</param>
internal sealed class QueuedTransaction(string keyspace)
{
    public const int MaxCommands = 100_000;
    public const int MaxBytes = 60 << 20;

    private const int CommandOverheadBytes = 160;

    private string _keyspace = keyspace;
    private long _bytes;

    /// <summary>The commands, each with the keyspace that the SELECT commands before it have chosen.</summary>
    public List<(RespCommand Command, RespRequest Request, string Keyspace)> Commands { get; } = [];

    /// <summary>An estimate of the memory that the commands take.</summary>
    public long MemoryBytes => _bytes + (Commands.Count * CommandOverheadBytes);

    /// <summary>Whether a command was rejected, so that EXEC must not run any.</summary>
    public bool HasFailed { get; set; }

    /// <exception cref="CommandException">The command is refused, or the transaction is too large.</exception>
    public void Add(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        TransactionAdmission.Check(session, command, _keyspace, arguments);
        if (Commands.Count == MaxCommands || _bytes + encoded.Length > MaxBytes)
            throw CommandException.Limit($"a transaction can have at most {MaxCommands} commands and {MaxBytes >> 20} MiB");
        _bytes += encoded.Length;
        Commands.Add((command, new RespRequest(encoded), _keyspace));
        if (command.Name == "SELECT")
            _keyspace = DatabaseSelection.Find(session.State, arguments[1], out _) ?? _keyspace;
    }
}

/// <summary>The keys that a connection watches, with their versions at the time of WATCH. Not thread-safe.</summary>
internal sealed class WatchedKeys
{
    public const int MaxKeys = 10_000;
    public const int MaxBytes = 2 << 20;

    /// <summary>The version of each key, by keyspace and Latin-1 key.</summary>
    public Dictionary<(string Keyspace, string Key), byte[]> Versions { get; } = [];

    public long Bytes { get; set; }

    /// <summary>Whether a key's version is unknown because WATCH failed, so that EXEC must not run.</summary>
    public bool HasFailed { get; set; }
}
