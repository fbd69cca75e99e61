using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Scripting.Compiler;
using Grid.Resp.Scripting.Libraries;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Scripting;

/// <summary>Runs scripts, each in the sandbox of the calling thread.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptEngine(ILogger logger, TimeProvider time, Func<IRespSettings> options, ScriptTopics? topics)
{
    private const int MaxErrorLength = 8192;

    [ThreadStatic]
    private static Sandbox? _sandbox;

    private readonly ScriptCache _scripts = new();

    /// <inheritdoc cref="ScriptCommands.CheckSyntax"/>
    public void CheckSyntax(ReadOnlySpan<byte> source) => _scripts.Get(source);

    /// <summary>Runs a script and writes its reply.</summary>
    /// <param name="context">The call.</param>
    /// <param name="source">The script.</param>
    /// <param name="arguments">The keys, followed by the other arguments.</param>
    /// <param name="keys">The number of keys.</param>
    /// <param name="canWrite">Whether the script may call commands that write.</param>
    /// <exception cref="CommandException">The script failed.</exception>
    public void Run(CommandContext context, ReadOnlySpan<byte> source, CommandArguments arguments, int keys, bool canWrite)
    {
        // A batch or transaction can consist of many short scripts.
        context.YieldIfNeeded();
        Sandbox sandbox = _sandbox ??= CreateSandbox();
        using ScriptCall call = new(context, topics, logger);
        sandbox.Begin(call, options(), time);
        context.BeginUserCode();
        try
        {
            CompiledScript script = _scripts.Get(source);
            call.CanWrite = canWrite && !script.IsReadOnly;
            LuaValue result = sandbox.Execute(script.Code, ToTable(arguments, 0, keys), ToTable(arguments, keys, arguments.Count - keys));
            ScriptMessages.Write(context.Reply, call.Messages);
            ScriptReplies.Write(context.Reply, result, call.IsResp3);
        }
        catch (ScriptError error)
        {
            string text = RedisLibrary.ErrorTextOf(error.Value) ?? $"ERR {LuaValues.TryText(error.Value) ?? "unknown error"}";
            text = LuaValues.ToUnicode(text.AsSpan(0, Math.Min(text.Length, MaxErrorLength)));
            throw new CommandException($"{text} script: on @{ScriptCompiler.ChunkName}:{error.Line}.");
        }
        finally
        {
            sandbox.End();
            context.EndUserCode();
        }
    }

    private static Sandbox CreateSandbox()
    {
        Sandbox sandbox = new();
        BaseLibrary.AddTo(sandbox);
        StringLibrary.AddTo(sandbox);
        TableLibrary.AddTo(sandbox);
        MathLibrary.AddTo(sandbox);
        BitLibrary.AddTo(sandbox);
        JsonLibrary.AddTo(sandbox);
        MessagePackLibrary.AddTo(sandbox);
        StructLibrary.AddTo(sandbox);
        RedisLibrary.AddTo(sandbox);
        return sandbox;
    }

    private static LuaTable ToTable(CommandArguments arguments, int start, int count)
    {
        LuaTable table = new(count);
        for (int i = 0; i < count; i++)
            table[i + 1] = LuaValues.FromBytes(arguments[start + i]);
        return table;
    }
}
