using System.Diagnostics.CodeAnalysis;
using Grid.Resp.Hosting;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>A reusable interpreter with its globals. Everything that outlives a run is read-only, so scripts cannot affect each other.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class Sandbox
{
    private static readonly LuaValue KeysName = ((LuaValue)"KEYS").WithHash(), ArgumentsName = ((LuaValue)"ARGV").WithHash();

    [ThreadStatic]
    private static Sandbox? _current;

    public Sandbox()
    {
        Interpreter = new Interpreter(Globals, Budget);
        Globals["_G"] = Globals;
    }

    /// <summary>The sandbox that is running a script on this thread.</summary>
    public static Sandbox Current => _current!;

    public static bool IsRunning => _current is not null;

    public Interpreter Interpreter { get; }

    public LuaTable Globals { get; } = CreateStrictTable();

    /// <summary>The globals while the code of a library registers its functions.</summary>
    public LuaTable RegistrationGlobals { get; } = CreateStrictTable();

    public LuaTable StringMetatable { get; } = new() { IsReadOnly = true };

    public ScriptBudget Budget { get; } = new();

    [AllowNull]
    public ScriptCall Run { get; private set; }

    /// <summary>Returns a read-only table in which reading a missing field is an error.</summary>
    public static LuaTable CreateStrictTable() => new()
    {
        IsReadOnly = true,
        Metatable = new LuaTable
        {
            IsReadOnly = true,
            ["__index"] = new NativeFunction("__index", static arguments =>
                throw ScriptError.At($"Script attempted to access nonexistent global variable '{arguments.String(1)}'")),
        },
    };

    /// <summary>Adds a read-only global table with functions.</summary>
    public LuaTable AddLibrary(string name, Dictionary<string, LibraryFunction> functions)
    {
        LuaTable library = new() { IsReadOnly = true };
        foreach ((string key, LibraryFunction function) in functions)
            library[key] = new NativeFunction(key, function);
        Globals[name] = library;
        return library;
    }

    public void Begin(ScriptCall call, IRespSettings limits, TimeProvider time)
    {
        (_current, Run) = (this, call);
        Budget.Start(call.Context, limits, time);
    }

    /// <summary>Runs a script and returns its first result.</summary>
    public LuaValue Execute(Prototype script, LuaTable keys, LuaTable arguments)
    {
        (Globals[KeysName], Globals[ArgumentsName]) = (keys, arguments);
        return Interpreter.Call(new Closure(script, []));
    }

    /// <summary>Drops everything that the script left.</summary>
    public void End()
    {
        (_current, Run) = (null, null);
        Globals[KeysName] = Globals[ArgumentsName] = false;
        Interpreter.Globals = Globals;
        Interpreter.Reset();
        Budget.Stop();
    }
}
