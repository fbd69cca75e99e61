using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Scripting;

/// <summary>Provides EVAL and EVAL_RO, which run a Lua script in the call's transaction. Lua is not loaded until it is needed.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptCommands
{
    private const int FirstKey = 3;

    private readonly Lazy<ScriptEngine> _engine;

    /// <param name="logger">Receives the messages of scripts.</param>
    /// <param name="time">The clock for the time limit.</param>
    /// <param name="options">Returns the current settings.</param>
    public ScriptCommands(ILogger logger, TimeProvider time, Func<IRespSettings> options) =>
        _engine = new(() => new ScriptEngine(logger, time, options, Topics));

    /// <summary>The topics that scripts publish to, or null if they cannot publish.</summary>
    public ScriptTopics? Topics { get; init; }

    public IEnumerable<CommandSpec> Commands => [Define("EVAL", canWrite: true), Define("EVAL_RO", canWrite: false)];

    /// <summary>Compiles a script without running it.</summary>
    /// <exception cref="CommandException">The script is invalid or too large.</exception>
    public void CheckSyntax(ReadOnlySpan<byte> script) => _engine.Value.CheckSyntax(script);

    /// <summary>A script needs no permission of its own, because each command that it calls is checked.</summary>
    private CommandSpec Define(string name, bool canWrite) =>
        new(name, -FirstKey, KeyAccess.None, (context, arguments) => Evaluate(context, arguments, canWrite))
        {
            CanWrite = canWrite,
            KeyFinder = ArgumentParsing.CountedKeys(countIndex: 2),
        };

    private void Evaluate(CommandContext context, CommandArguments arguments, bool canWrite)
    {
        long keys = arguments.Integer(2);
        if (keys > arguments.Count - FirstKey)
            throw new CommandException("ERR Number of keys can't be greater than number of args");
        if (keys < 0)
            throw new CommandException("ERR Number of keys can't be negative");
        if (!context.Prefetch(arguments.From(FirstKey), (int)keys))
            _engine.Value.Run(context, arguments[1], arguments.From(FirstKey), (int)keys, canWrite);
    }
}
