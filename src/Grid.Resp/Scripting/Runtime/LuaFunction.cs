namespace Grid.Resp.Scripting.Runtime;

/// <summary>A value that a script can call.</summary>
internal abstract class LuaFunction;

/// <summary>A function that is written in C#.</summary>
internal sealed class NativeFunction(string name, LibraryFunction body) : LuaFunction
{
    public string Name => name;

    public LibraryFunction Body => body;
}

/// <summary>A function that is written in Lua, with the variables that it has captured.</summary>
internal sealed class Closure(Prototype prototype, Upvalue[] upvalues) : LuaFunction
{
    public Prototype Prototype => prototype;

    public Upvalue[] Upvalues => upvalues;
}

/// <summary>A captured variable. It stays on the stack until its scope ends, and then moves here.</summary>
internal sealed class Upvalue(CallStack? stack, int slot)
{
    private CallStack? _stack = stack;
    private LuaValue _value;

    /// <summary>Creates a variable that is on no stack.</summary>
    public Upvalue(LuaValue value)
        : this(stack: null, slot: 0) => _value = value;

    /// <summary>The variable's index on the stack, until its scope ends.</summary>
    public int Slot => slot;

    /// <summary>Whether <see cref="LibraryState"/> must learn of assignments.</summary>
    public bool IsLibraryState { get; set; }

    public ref LuaValue Value => ref _stack is null ? ref _value : ref _stack.Values[slot];

    public void Close()
    {
        _value = Value;
        _stack = null;
    }
}
