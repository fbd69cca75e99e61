using Grid.Commands.Transactions;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Keeps a function from changing the variables and tables that the code of its library has created.</summary>
/// <remarks>
/// Redis keeps such changes for later calls, but here each call starts with a new run of that code. That is harmless for a cache but
/// not for a counter. Grid can't distinguish the two, so every change is an error.
/// </remarks>
internal static class LibraryState
{
    /// <summary>Makes everything read-only that a function can reach before it starts.</summary>
    public static void Freeze(LuaValue function)
    {
        Stack<object> pending = [];
        Add(pending, function);
        while (pending.TryPop(out object? next))
        {
            if (next is Upvalue variable)
            {
                Add(pending, variable.In(Sandbox.Current.Interpreter.Stack.Values));
                continue;
            }

            // The code of a library has no setmetatable.
            var table = (LuaTable)next;
            for (LuaValue key = default; table.MoveNext(ref key, out LuaValue value);)
            {
                Add(pending, key);
                Add(pending, value);
            }
        }
    }

    /// <summary>Returns the error for a change. A function can't catch it, because it would then continue differently than in Redis.</summary>
    public static CommandException Changed() => new(
        "ERR A function can't change a variable or table of its library, because Grid doesn't keep them between calls. " +
        $"Declare it inside the function, or store the value in a key. script: on @user_function:{Sandbox.Current.Interpreter.Stack.Line}.");

    private static void Add(Stack<object> pending, LuaValue value)
    {
        Sandbox.Current.Budget.Spend();
        if (value.AsTable is { IsReadOnly: false } table)
        {
            table.IsReadOnly = table.IsLibraryState = true;
            pending.Push(table);
        }
        else if (value.Reference is Closure closure)
        {
            foreach (Upvalue variable in closure.Upvalues)
            {
                if (!variable.IsLibraryState)
                    pending.Push(variable);
                variable.IsLibraryState = true;
            }
        }
    }
}
