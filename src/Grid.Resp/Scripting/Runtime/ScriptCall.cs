using System.Runtime.InteropServices;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Node.Settings;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>The state of one run of a script. Everything that a library lets a script change is here, and ends with the run.</summary>
internal sealed partial class ScriptCall(CommandContext context, ScriptTopics? topics, Func<IRespSettings> options, ILogger logger)
    : IDisposable
{
    private const int MaxLogMessages = 16;
    private const int MaxLogLength = 1024;

    private Dictionary<object, int>? _addresses;
    private int _logged;
    private long? _timestampUs;

    public CommandContext Context => context;

    /// <summary>The keyspace of the script's commands.</summary>
    public string Keyspace { get; set; } = context.Keyspace;

    public bool CanWrite { get; set; }

    /// <summary>The functions so far while the code of a library runs, and otherwise null.</summary>
    public Dictionary<string, RegisteredFunction>? Registering { get; set; }

    public ScriptTopics? Topics => topics;

    public IScriptPort? Port { get; init; }

    /// <summary>The number of the script's keys and arguments.</summary>
    public int ArgumentCount { get; init; }

    public ReplyGuesses Guesses => field ??= new ReplyGuesses(ArgumentCount);

    /// <summary>The scout that this run belongs to, or null if its result can count.</summary>
    public ScriptScout? Scout { get; set; }

    public LibraryState Library => field ??= new LibraryState();

    /// <summary>The messages to publish after the commit.</summary>
    public List<(byte[] Channel, byte[] Payload, bool IsSharded)> Messages { get; } = [];

    /// <summary>The destructive commands to audit after the commit, or null if there are none.</summary>
    public HashSet<string>? Audited { get; set; }

    /// <summary>Whether the script receives the replies of commands in RESP3.</summary>
    public bool IsResp3 { get; set; }

    /// <summary>Holds a command that the script calls.</summary>
    public PooledBuffer Command { get; } = PooledBuffer.Rent(256);

    /// <summary>Holds the positions of the arguments in <see cref="Command"/>.</summary>
    public List<(int Start, int Length)> Ranges { get; } = new(capacity: 16);

    public CommandArguments Arguments => new(Command.Span, CollectionsMarshal.AsSpan(Ranges));

    /// <summary>Holds the reply to <see cref="Command"/>.</summary>
    public PooledBuffer Reply { get; } = PooledBuffer.Rent(256);

    /// <summary>The result of TIME in Unix microseconds, which is constant during the run.</summary>
    public long TimestampUs => _timestampUs ??= context.NextTimestamp();

    /// <summary>The state of <c>math.random</c>, or null before its first use.</summary>
    public long? RandomState { get; set; }

    public JsonSettings Json { get => field ??= new JsonSettings(); set; }

    /// <summary>Returns the keyspace of each database.</summary>
    /// <exception cref="CommandException">This silo may not have the setting that the port used.</exception>
    public string[] GetDatabases()
    {
        if (context.RedisKeyspace is { } own)
            return [own];
        return options() is var settings && (settings.RespPort != 0 || settings.RespDatabases.Length > 0)
            ? settings.RespKeyspaces
            : throw new CommandException(
                "ERR The script runs on a silo without a Redis port, which doesn't know the databases. " +
                "Set Grid:RespDatabases on all silos, if only to 0=default");
    }

    /// <summary>Returns the number that <c>tostring</c> shows for an object. Scripts use such text as a unique key.</summary>
    public int AddressOf(object value)
    {
        (_addresses ??= []).TryAdd(value, _addresses.Count + 1);
        return _addresses[value];
    }

    public void WriteLog(LogLevel level, string message)
    {
        if (!logger.IsEnabled(level) || ++_logged > MaxLogMessages)
            return;
        string text = LuaValues.ToUnicode(message.AsSpan(0, Math.Min(message.Length, MaxLogLength))).ReplaceLineEndings(" ");
        LogScriptMessage(level, text);
    }

    public void Dispose()
    {
        Command.Release();
        Reply.Release();
    }

    [LoggerMessage(EventId = 3621, Message = "A script logged: {Text}")]
    private partial void LogScriptMessage(LogLevel level, string text);
}

/// <summary>The settings of <c>cjson</c>.</summary>
internal sealed class JsonSettings
{
    public const int MaxDepth = 1000;

    public int EncodeDepth { get; set; } = MaxDepth;

    public int DecodeDepth { get; set; } = MaxDepth;

    public int Precision { get; set; } = 14;

    public bool EncodesInvalidNumbers { get; set; }

    /// <summary>Whether numbers can be infinite, NaN or hexadecimal, or start with a plus or an extra zero.</summary>
    public bool DecodesInvalidNumbers { get; set; } = true;

    /// <summary>Whether a very sparse array becomes an object instead of an error.</summary>
    public bool ConvertsSparseArrays { get; set; }
}
