using Grid.Commands.Transactions;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Detects a function that counts in the variables and tables that the code of its library has created.</summary>
/// <remarks>
/// Redis keeps changes to them until it restarts or fails over, but here each call starts with their initial values. That is harmless for
/// a cache or a temporary value, but a counter would repeat its numbers. A counter is a variable or field whose first assignment in a call
/// has the form <c>n = n + step</c>, and that does not have its initial value again when the call ends.
/// </remarks>
internal sealed class LibraryState
{
    /// <summary>The limit on the functions, variables and characters that are kept for a library without state.</summary>
    private const int MaxSharedSize = 16 << 10;

    /// <summary>The key of an upvalue in <see cref="_assigned"/>.</summary>
    private static readonly LuaValue Variable = true;

    /// <summary>For each upvalue and table of the library, the set of keys that the call has assigned.</summary>
    private readonly Dictionary<object, LuaTable> _assigned = [];
    private readonly List<(object Owner, LuaValue Key, LuaValue Initial, int Line)> _counters = [];

    /// <summary>Returns whether functions reach little data, and no table or variable that a call could change.</summary>
    public static bool IsAbsent(IEnumerable<RegisteredFunction> functions)
    {
        HashSet<Closure> visited = [];
        Stack<LuaValue> pending = new(functions.Select(static function => function.Callback));
        long size = functions.Sum(static function => (long)function.Name.Length + (function.Description?.Length ?? 0));
        while (pending.TryPop(out LuaValue value))
        {
            size += 1 + (value.AsString?.Length ?? 0);

            // A function that is not written in Lua can be an iterator.
            if (size > MaxSharedSize || value.AsTable is { IsReadOnly: false } || value.Reference is LuaFunction and not Closure)
                return false;
            if (value.Reference is not Closure closure || !visited.Add(closure))
                continue;
            if (closure.Upvalues.Length > 0 && AssignsUpvalues(closure.Prototype))
                return false;
            foreach (Upvalue variable in closure.Upvalues)
                pending.Push(variable.Value);
        }

        return true;
    }

    /// <summary>Marks everything that a function can reach before it starts.</summary>
    public static void Mark(LuaValue function)
    {
        Stack<object> pending = [];
        Add(pending, function);
        while (pending.TryPop(out object? next))
        {
            if (next is Upvalue variable)
            {
                Add(pending, variable.Value);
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

    public void OnAssigning(Upvalue variable) => AssignedKeysOf(variable)[Variable] = true;

    public void OnAssigning(LuaTable table, LuaValue key) => AssignedKeysOf(table)[key] = true;

    /// <summary>Reports that the next assignment adds to a variable or subtracts from it.</summary>
    public void OnCounting(Upvalue variable) => OnCounting(variable, Variable);

    /// <inheritdoc cref="OnCounting(Upvalue)"/>
    public void OnCounting(object owner, LuaValue key)
    {
        if (AssignedKeysOf(owner)[key].IsNil)
            _counters.Add((owner, key, ValueOf(owner, key), Sandbox.Current.Interpreter.Stack.Line));
    }

    /// <summary>Checks the variables after the function has returned.</summary>
    /// <exception cref="CommandException">A counter has changed.</exception>
    public void CheckCounters()
    {
        foreach ((object owner, LuaValue key, LuaValue initial, int line) in _counters)
        {
            if (!ValueOf(owner, key).Is(initial))
            {
                throw new CommandException(
                    "ERR A function can't count in a variable or table of its library, because each call starts with their initial values. " +
                    $"Store the counter in a key, or set it before you add to it. script: on @user_function:{line}.");
            }
        }
    }

    private static bool AssignsUpvalues(Prototype function)
    {
        Sandbox.Current.Budget.Spend(function.Code.Length);
        return Array.Exists(function.Code, static instruction => instruction.Operation == Operation.SetUpvalue)
            || Array.Exists(function.Functions, AssignsUpvalues);
    }

    private static LuaValue ValueOf(object owner, LuaValue key) => owner is Upvalue variable ? variable.Value : ((LuaTable)owner)[key];

    private static void Add(Stack<object> pending, LuaValue value)
    {
        Sandbox.Current.Budget.Spend();
        if (value.AsTable is { IsReadOnly: false, IsLibraryState: false } table)
        {
            table.IsLibraryState = true;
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

    private LuaTable AssignedKeysOf(object owner)
    {
        if (!_assigned.TryGetValue(owner, out LuaTable? keys))
            _assigned[owner] = keys = new LuaTable();
        return keys;
    }
}
