namespace Grid.Resp.Scripting.Runtime;

/// <summary>The libraries of all sandboxes. Nothing in them changes after they have been added, so all threads share them.</summary>
internal sealed class LuaEnvironment
{
    /// <summary>The global variables, without those that differ between sandboxes: <c>_G</c>, <c>KEYS</c> and <c>ARGV</c>.</summary>
    public LuaTable Globals { get; } = CreateStrictTable();

    /// <summary>The globals while the code of a library registers its functions.</summary>
    public LuaTable RegistrationGlobals { get; } = CreateStrictTable();

    public LuaTable StringMetatable { get; } = new() { IsReadOnly = true };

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
}
