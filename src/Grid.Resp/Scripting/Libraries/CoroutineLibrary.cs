using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>coroutine</c> library of Lua 5.1.</summary>
internal static class CoroutineLibrary
{
    /// <summary>About the size of a new stack.</summary>
    private const int CoroutineBytes = 4 << 10;

    private static Interpreter Interpreter => Sandbox.Current.Interpreter;

    public static void AddTo(LuaEnvironment environment) => environment.AddLibrary("coroutine", new()
    {
        ["create"] = static a => a.Return(Create(a)),
        ["resume"] = Resume,
        ["running"] = static a => a.Return(Interpreter.Running is { } running ? running : LuaValue.Nil),
        ["status"] = static a => a.Return(StatusOf(CoroutineIn(a))),
        ["wrap"] = Wrap,
        ["yield"] = static a => Interpreter.Yield(a),
    });

    private static Coroutine Create(LuaArguments a)
    {
        Sandbox.Current.Budget.Allocate(CoroutineBytes);
        return new Coroutine(a[0].Reference as Closure ?? throw a.Bad(0, "Lua function expected"));
    }

    private static Coroutine CoroutineIn(LuaArguments a) => a[0].Reference as Coroutine ?? throw a.Bad(0, "coroutine expected");

    private static string StatusOf(Coroutine coroutine) => coroutine.Status.ToString().ToLowerInvariant();

    private static int Resume(LuaArguments a)
    {
        bool hasSucceeded = TryResume(CoroutineIn(a), a.All[1..], out ReadOnlySpan<LuaValue> values);
        Span<LuaValue> results = a.Results(1 + values.Length);
        results[0] = hasSucceeded;
        values.CopyTo(results[1..]);
        return results.Length;
    }

    private static int Wrap(LuaArguments creation)
    {
        Coroutine coroutine = Create(creation);
        return creation.Return(new NativeFunction("?", a => TryResume(coroutine, a.All, out ReadOnlySpan<LuaValue> values)
            ? a.Return(values)
            : throw (LuaValues.TryText(values[0]) is { } message ? ScriptError.At(message) : ScriptError.Of(values[0]))));
    }

    /// <returns>False if the only value is an error.</returns>
    private static bool TryResume(Coroutine coroutine, ReadOnlySpan<LuaValue> arguments, out ReadOnlySpan<LuaValue> values)
    {
        if (coroutine.Status == CoroutineStatus.Suspended)
            return Interpreter.TryResume(coroutine, arguments, out values);
        values = new LuaValue[] { $"cannot resume {StatusOf(coroutine)} coroutine" };
        return false;
    }
}
