using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Runs the code of a library, which can do nothing but compute and call <c>redis.register_function</c>.</summary>
/// <remarks>As in Redis, the code sees no other library. It can run before any call, so it must not depend on chance or the time.</remarks>
internal static class FunctionRegistration
{
    /// <summary>Returns the functions by their names, in which case does not matter.</summary>
    /// <exception cref="ScriptError">The code failed.</exception>
    public static Dictionary<string, RegisteredFunction> Load(Sandbox sandbox, Prototype library)
    {
        Dictionary<string, RegisteredFunction> functions = sandbox.Run.Registering = new(StringComparer.OrdinalIgnoreCase);
        sandbox.Interpreter.Globals = sandbox.Environment.RegistrationGlobals;
        sandbox.Budget.StartRegistration();
        sandbox.Interpreter.Call(new Closure(library, []));
        sandbox.Budget.EndRegistration();
        (sandbox.Interpreter.Globals, sandbox.Run.Registering) = (sandbox.Globals, null);
        return functions;
    }

    /// <summary>Takes a name and a callback, or a table with those and optional flags and a description.</summary>
    public static int Register(LuaArguments a)
    {
        Dictionary<string, RegisteredFunction> functions =
            Sandbox.Current.Run.Registering ?? throw RedisLibrary.Raise("server.register_function can only be called on FUNCTION LOAD command");
        RegisteredFunction function = a.Count switch
        {
            1 => FromTable(a[0]),
            2 when a[0].AsString is null => throw RedisLibrary.Raise("first argument to server.register_function must be a string"),
            2 when a[1].Type != LuaType.Function => throw RedisLibrary.Raise("second argument to server.register_function must be a function"),
            2 => new RegisteredFunction(a.String(0), a[1], Description: null, Flags: []),
            _ => throw RedisLibrary.Raise("wrong number of arguments to server.register_function"),
        };
        if (!RegisteredFunction.IsValidName(function.Name))
            throw RedisLibrary.Raise($"Function names {RegisteredFunction.NameRule}");
        return functions.TryAdd(function.Name, function) ? a.Return() : throw RedisLibrary.Raise("Function already exists in the library");
    }

    private static RegisteredFunction FromTable(LuaValue argument)
    {
        LuaTable table = argument.AsTable ?? throw RedisLibrary.Raise(
            "calling server.register_function with a single argument is only applicable to Lua table (representing named arguments).");
        if (table.Pairs().Any(static pair => pair.Key.AsString is not ("function_name" or "callback" or "description" or "flags")))
            throw RedisLibrary.Raise("unknown argument given to server.register_function");
        string? name = Named(table, "function_name", LuaType.String).AsString;
        LuaValue callback = Named(table, "callback", LuaType.Function);
        if (table["flags"] is { IsNil: false, Type: not LuaType.Table })
            throw RedisLibrary.Raise("flags argument to server.register_function must be a table representing function flags");
        string?[] flags = [.. table["flags"].AsTable?.Pairs().Select(static pair => pair.Value.AsString) ?? []];
        if (flags.Any(static flag => !RegisteredFunction.KnownFlags.Contains(flag)))
            throw RedisLibrary.Raise("unknown flag given");
        if (name is null || callback.IsNil)
            throw RedisLibrary.Raise($"server.register_function must get a {(name is null ? "function name" : "callback")} argument");
        return new(name, callback, Named(table, "description", LuaType.String).AsString, [.. RegisteredFunction.KnownFlags.Where(flags.Contains)]);
    }

    /// <summary>Returns a named argument, which is nil or has the given type.</summary>
    private static LuaValue Named(LuaTable table, string name, LuaType type) => table[name] is var value && (value.IsNil || value.Type == type)
        ? value
        : throw RedisLibrary.Raise($"{name} argument given to server.register_function must be a {type.ToString().ToLowerInvariant()}");
}
