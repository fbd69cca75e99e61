namespace Grid.Resp.Scripting.Runtime;

/// <summary>A Lua error, which a script can catch.</summary>
/// <param name="value">The error value.</param>
/// <param name="line">The line of the script, or 0 if it is unknown.</param>
internal sealed class ScriptError(LuaValue value, int line) : Exception("A script raised an error.")
{
    public LuaValue Value => value;

    public int Line => line;

    /// <summary>Creates an error whose message starts with a position.</summary>
    /// <param name="message">The message.</param>
    /// <param name="level">0 for the running function, 1 for its caller, and so on. A library function blames its caller.</param>
    public static ScriptError At(string message, int level = 1) => Of(Sandbox.Current.Interpreter.Stack.PositionOf(level) + message);

    /// <summary>Creates an error with exactly the given value.</summary>
    public static ScriptError Of(LuaValue value) => new(value, Sandbox.Current.Interpreter.Stack.Line);

    /// <summary>Creates the error for a change to a read-only table.</summary>
    public static ScriptError ReadOnly(int level) => At("Attempt to modify a readonly table", level);
}
