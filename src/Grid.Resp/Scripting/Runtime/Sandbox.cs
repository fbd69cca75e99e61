using System.Diagnostics.CodeAnalysis;
using Grid.Node.Settings;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>A reusable interpreter with its globals. Everything that outlives a run is read-only, so scripts cannot affect each other.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class Sandbox
{
    private static readonly LuaValue KeysName = ((LuaValue)"KEYS").WithHash(), ArgumentsName = ((LuaValue)"ARGV").WithHash();

    [ThreadStatic]
    private static Sandbox? _current;

    public Sandbox(LuaEnvironment environment)
    {
        Environment = environment;
        Interpreter = new Interpreter(Globals, Budget);
        for (LuaValue name = default; environment.Globals.MoveNext(ref name, out LuaValue value);)
            Globals[name] = value;
        Globals["_G"] = Globals;
    }

    /// <summary>The sandbox that is running a script on this thread.</summary>
    public static Sandbox Current => _current!;

    public static bool IsRunning => _current is not null;

    public Interpreter Interpreter { get; }

    public LuaEnvironment Environment { get; }

    public LuaTable Globals { get; } = LuaEnvironment.CreateStrictTable();

    public ScriptBudget Budget { get; } = new();

    [AllowNull]
    public ScriptCall Run { get; private set; }

    public void Begin(ScriptCall call, IRespSettings limits, TimeProvider time)
    {
        (_current, Run) = (this, call);
        Budget.Start(call.Context, limits, time);
    }

    /// <summary>Sets the keys and arguments of a script, and returns its function.</summary>
    public Closure Bind(Prototype script, LuaTable keys, LuaTable arguments)
    {
        (Globals[KeysName], Globals[ArgumentsName]) = (keys, arguments);
        return new Closure(script, []);
    }

    /// <summary>Frees the thread. The script's coroutines can continue after the next <see cref="Begin"/>.</summary>
    public void Suspend()
    {
        (_current, Run) = (null, null);
        Budget.Stop();
    }

    /// <summary>Drops everything that the script left.</summary>
    public void End()
    {
        Suspend();
        Globals[KeysName] = Globals[ArgumentsName] = false;
        Interpreter.Globals = Globals;
        Interpreter.Reset();
    }
}
