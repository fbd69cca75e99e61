using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Node.Settings;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Scripting;

/// <summary>Provides the commands that run a Lua script or function in the call's transaction. Lua is not loaded until it is needed.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptCommands
{
    /// <summary>The variants of EVAL and EVAL_RO that take a <see cref="ScriptFetches.WriteReference">reference</see>.</summary>
    public const string ByHash = "GRID.EVALSHA", ByHashReadOnly = "GRID.EVALSHA_RO";

    private const int FirstKey = 3;

    private readonly Lazy<ScriptEngine> _engine;
    private readonly CommandSpec _group;

    /// <param name="logger">Receives the messages of scripts.</param>
    /// <param name="time">The clock for the time limit.</param>
    /// <param name="options">Returns the current settings.</param>
    public ScriptCommands(ILogger logger, TimeProvider time, Func<IRespSettings> options)
    {
        _engine = new(() => new ScriptEngine(logger, time, options, Topics, Port));
        _group = GroupCommand.Define(time);
    }

    /// <summary>The topics that scripts publish to, or null if they cannot publish.</summary>
    public ScriptTopics? Topics { get; init; }

    /// <summary>Runs the commands of the Redis port for scripts, or null if they can call only the data commands.</summary>
    public IScriptPort? Port { get; init; }

    public IEnumerable<CommandSpec> Commands =>
    [
        Define("EVAL", canWrite: true, ScriptForm.Text),
        Define("EVAL_RO", canWrite: false, ScriptForm.Text),
        Define(ByHash, canWrite: true, ScriptForm.Reference),
        Define(ByHashReadOnly, canWrite: false, ScriptForm.Reference),
        Define("GRID.FCALL", canWrite: true, ScriptForm.Library),
        Define("GRID.FCALL_RO", canWrite: false, ScriptForm.Library),
        new("GRID.LIBRARY", 2, KeyAccess.None, (context, arguments) => _engine.Value.Describe(context, arguments[1])) { Keys = (0, 0, 1) },
        SharedScripts.Command,
        ScriptReads.Command,
        _group,
    ];

    /// <summary>Compiles a script without running it.</summary>
    /// <exception cref="CommandException">The script is invalid or too large.</exception>
    public void CheckSyntax(ReadOnlySpan<byte> script) => _engine.Value.CheckSyntax(script);

    /// <summary>A script needs no permission of its own, because each command that it calls is checked.</summary>
    private CommandSpec Define(string name, bool canWrite, ScriptForm form) =>
        new(name, -FirstKey, KeyAccess.None, (context, arguments) => Evaluate(context, arguments, canWrite, form))
        {
            CanWrite = canWrite,
            IsGroupable = true,
            KeyFinder = ArgumentParsing.CountedKeys(countIndex: 2),
        };

    private void Evaluate(CommandContext context, CommandArguments arguments, bool canWrite, ScriptForm form)
    {
        bool isFunction = form == ScriptForm.Library;
        long keys = isFunction ? arguments.Integer(2, min: long.MinValue, "ERR Bad number of keys provided") : arguments.Integer(2);
        if (keys > arguments.Count - FirstKey - (isFunction ? 1 : 0))
            throw new CommandException("ERR Number of keys can't be greater than number of args");
        if (keys < 0)
            throw new CommandException("ERR Number of keys can't be negative");
        if (!context.Prefetch(arguments.From(FirstKey), (int)keys))
            _engine.Value.Run(context, arguments[1], arguments.From(FirstKey), (int)keys, canWrite, form);
    }
}
