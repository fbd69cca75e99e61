using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Node.Settings;
using Grid.Resp.Scripting.Compiler;
using Grid.Resp.Scripting.Libraries;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Resp.Scripting;

/// <summary>How a command carries its code.</summary>
internal enum ScriptForm
{
    Text,

    /// <summary>A <see cref="ScriptFetches.WriteReference">reference</see> to a script.</summary>
    Reference,

    /// <summary>The text of a library. The command's last argument names the function to call.</summary>
    Library,
}

/// <summary>Runs scripts, each in the sandbox of the calling thread.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptEngine(ILogger logger, TimeProvider time, Func<IRespSettings> options, ScriptTopics? topics, IScriptPort? port)
{
    private const int MaxErrorLength = 8192;

    /// <summary>A scout can't yield within a library function, so its protected calls are plain ones. An error then ends it.</summary>
    private const string ScoutLibrary = """
        return {pcall = function(f, ...) return true, f(...) end, xpcall = function(f) return true, f() end}
        """;

    /// <summary>A run of this length would have to start over on a worker, so the script's next run starts there.</summary>
    private static readonly TimeSpan LongRun = TimeSpan.FromMilliseconds(2);

    [ThreadStatic]
    private static Sandbox? _sandbox;

    private readonly ScriptCache _scripts = new();

    private static Sandbox ThreadSandbox => _sandbox ??= new Sandbox(StandardLibraries.Environment);

    private ScriptFetches Fetches =>
        field ?? Interlocked.CompareExchange(ref field, new ScriptFetches(_scripts, port, time), null) ?? field;

    /// <inheritdoc cref="ScriptCommands.CheckSyntax"/>
    public void CheckSyntax(ReadOnlySpan<byte> source) => _scripts.Get(source);

    /// <summary>Runs a script and writes its reply.</summary>
    /// <param name="context">The call.</param>
    /// <param name="source">The script.</param>
    /// <param name="arguments">The keys, followed by the other arguments.</param>
    /// <param name="keys">The number of keys.</param>
    /// <param name="canWrite">Whether the script may call commands that write.</param>
    /// <param name="form">The meaning of <paramref name="source"/>.</param>
    /// <exception cref="CommandException">The script failed.</exception>
    public void Run(CommandContext context, ReadOnlySpan<byte> source, CommandArguments arguments, int keys, bool canWrite, ScriptForm form)
    {
        if (context.Transaction.Remote is { Scouts.WantsScout: true, Group: null } view
            && CreateScout(context, source, arguments, keys, canWrite, form) is { } scout)
        {
            if (view.Scouts.TryAdvance(scout))
                throw CommandException.NotFetched();
            context.Reply.Null();
            return;
        }

        bool isFunction = form == ScriptForm.Library;
        using ScriptCall call = new(context, topics, options, logger) { Port = port, CanWrite = canWrite, ArgumentCount = arguments.Count };
        Sandbox sandbox = Begin(call, ThreadSandbox);
        try
        {
            CompiledScript script = Find(context, source, form);
            if (script.IsLong && context.YieldIfShared())
                return;
            (LuaValue function, LuaTable keyTable, LuaTable others) = Load(sandbox, script, arguments, keys);
            LuaValue result = isFunction ? sandbox.Interpreter.Call(function, keyTable, others) : sandbox.Interpreter.Call(function);
            bool isLong = sandbox.Budget.Elapsed >= LongRun;
            if (script.IsLong != isLong)
                script.IsLong = isLong;
            if (isFunction)
                call.Library.CheckCounters();
            ScriptMessages.Write(context.Reply, call);
            ScriptReplies.Write(context.Reply, result, call.IsResp3);
        }
        catch (ScriptError error)
        {
            string chunk = isFunction ? ScriptCompiler.LibraryChunkName : ScriptCompiler.ChunkName;
            throw new CommandException($"{TextOf(error)} script: on @{chunk}:{error.Line}.");
        }
        finally
        {
            End(sandbox, context);
        }
    }

    /// <summary>Runs the code of a library, and replies with its name and with the name, description and flags of each function.</summary>
    /// <exception cref="CommandException">The library is invalid.</exception>
    public void Describe(CommandContext context, ReadOnlySpan<byte> source)
    {
        using ScriptCall call = new(context, topics, options, logger);
        (Sandbox sandbox, RespWriter reply) = (Begin(call, ThreadSandbox), context.Reply);
        try
        {
            CompiledScript library = _scripts.Get(source, isLibrary: true);
            Dictionary<string, RegisteredFunction> functions = FunctionRegistration.Load(sandbox, library.Code);
            reply.Array(functions.Count > 0 ? 1 + (3 * functions.Count) : throw new CommandException("ERR No functions registered"));
            reply.Bulk(library.LibraryName!);
            foreach (RegisteredFunction function in functions.Values)
            {
                reply.Bulk(function.Name);
                if (function.Description is null)
                    reply.Null();
                else
                    reply.Bulk(LuaValues.ToBytes(function.Description));
                reply.Bulk(string.Join(',', function.Flags));
            }
        }
        catch (ScriptError error)
        {
            throw new CommandException($"ERR Error registering functions: {TextOf(error)}");
        }
        finally
        {
            End(sandbox, context);
        }
    }

    private CompiledScript Find(CommandContext context, ReadOnlySpan<byte> source, ScriptForm form) =>
        form == ScriptForm.Reference ? Fetches.Get(context, source) : _scripts.Get(source, isLibrary: form == ScriptForm.Library);

    /// <summary>Returns the function that a command runs, and its keys and other arguments.</summary>
    private static (LuaValue Function, LuaTable Keys, LuaTable Others) Load(
        Sandbox sandbox, CompiledScript script, CommandArguments arguments, int keys)
    {
        bool isFunction = script.LibraryName is not null;
        int count = isFunction ? arguments.Count - 1 : arguments.Count;
        (LuaTable keyTable, LuaTable others) = (ToTable(arguments, 0, keys), ToTable(arguments, keys, count - keys));
        sandbox.Run.CanWrite &= !script.IsReadOnly;
        LuaValue function = isFunction
            ? FindFunction(sandbox, script, LuaValues.FromBytes(arguments[count]))
            : sandbox.Bind(script.Code, keyTable, others);
        return (function, keyTable, others);
    }

    /// <summary>Returns null if the script can't run in a coroutine, or fails before it starts.</summary>
    private ScriptScout? CreateScout(
        CommandContext context, ReadOnlySpan<byte> source, CommandArguments arguments, int keys, bool canWrite, ScriptForm form)
    {
        // A scout can be abandoned at any time, so the garbage collector frees its buffers.
        ScriptCall call = new(context, topics, options, NullLogger.Instance) { Port = port, CanWrite = canWrite };
        Sandbox sandbox = Begin(call, new Sandbox(StandardLibraries.Environment));
        try
        {
            Prototype library = ScriptCompiler.TryCompile(ScoutLibrary, ScriptCompiler.ChunkName, out _)!;
            foreach ((LuaValue name, LuaValue replacement) in sandbox.Interpreter.Call(new Closure(library, [])).AsTable!.Pairs())
                sandbox.Globals[name] = replacement;
            (LuaValue function, LuaTable keyTable, LuaTable others) = Load(sandbox, Find(context, source, form), arguments, keys);
            if (function.Reference is Closure body)
                call.Scout = new ScriptScout(sandbox, call, body, form == ScriptForm.Library ? [keyTable, others] : [], options(), time);
            return call.Scout;
        }
        catch (ScriptError)
        {
            return null;
        }
        finally
        {
            sandbox.Suspend();
            context.EndUserCode();
        }
    }

    /// <summary>Returns the functions of a library. Any thread can run a call, so only those without state are kept.</summary>
    private static Dictionary<string, RegisteredFunction> FunctionsOf(Sandbox sandbox, CompiledScript library)
    {
        if (library.SharedFunctions is { } shared)
            return shared;
        Dictionary<string, RegisteredFunction> functions = FunctionRegistration.Load(sandbox, library.Code);
        if (!library.HasState && LibraryState.IsAbsent(functions.Values))
            library.SharedFunctions = functions;
        else
            library.HasState = true;
        return functions;
    }

    private static LuaValue FindFunction(Sandbox sandbox, CompiledScript library, string name)
    {
        RegisteredFunction function = FunctionsOf(sandbox, library).GetValueOrDefault(name)
            ?? throw new CommandException("ERR Function not found");
        bool writes = !function.Flags.Contains(RegisteredFunction.NoWrites);
        if (writes && !sandbox.Run.CanWrite)
            throw new CommandException("ERR Can not execute a script with write flag using *_ro command.");
        sandbox.Run.CanWrite = writes;
        if (library.HasState)
            LibraryState.Mark(function.Callback);
        return function.Callback;
    }

    private static string TextOf(ScriptError error)
    {
        string text = RedisLibrary.ErrorTextOf(error.Value) ?? $"ERR {LuaValues.TryText(error.Value) ?? "unknown error"}";
        return LuaValues.ToUnicode(text.AsSpan(0, Math.Min(text.Length, MaxErrorLength)));
    }

    private static void End(Sandbox sandbox, CommandContext context)
    {
        sandbox.End();
        context.EndUserCode();
    }

    private Sandbox Begin(ScriptCall call, Sandbox sandbox)
    {
        // A batch or transaction can consist of many short scripts.
        call.Context.YieldIfNeeded();
        sandbox.Begin(call, options(), time);
        call.Context.BeginUserCode();
        return sandbox;
    }

    private static LuaTable ToTable(CommandArguments arguments, int start, int count)
    {
        ScriptBudget budget = Sandbox.Current.Budget;
        LuaTable table = new(count);
        Span<LuaValue> elements = table.Elements;
        for (int i = 0; i < count; i++)
            elements[i] = LuaValues.FromBytes(arguments[start + i], budget);
        return table;
    }
}
