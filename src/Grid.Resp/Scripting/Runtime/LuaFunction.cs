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
internal sealed class Upvalue(int slot)
{
    private LuaValue _value;

    /// <summary>The variable's index on the stack, or -1 after its scope has ended.</summary>
    public int Slot { get; private set; } = slot;

    /// <summary>Whether <see cref="LibraryState"/> forbids assignments.</summary>
    public bool IsLibraryState { get; set; }

    public ref LuaValue In(LuaValue[] stack) => ref Slot < 0 ? ref _value : ref stack[Slot];

    public void Close(LuaValue[] stack) => (_value, Slot) = (stack[Slot], -1);
}
