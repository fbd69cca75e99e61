namespace Grid.Resp.Scripting.Runtime;

/// <summary>A function of a Lua library. It returns through <see cref="LuaArguments.Return(LuaValue)"/>.</summary>
internal delegate int LibraryFunction(LuaArguments arguments);

/// <summary>The arguments of a call to a library function, from index 0, with the conversions and errors of Lua 5.1.</summary>
internal readonly struct LuaArguments(CallStack stack, int start, int count, string name)
{
    public int Count => count;

    /// <summary>The position of the first argument on the stack.</summary>
    public int Start => start;

    /// <summary>Whether the call is a statement, so that the function need not build its results.</summary>
    public bool AreResultsIgnored { get; init; }

    public ReadOnlySpan<LuaValue> All => stack.Values.AsSpan(start, count);

    /// <summary>Returns an argument, or nil if it is missing.</summary>
    public LuaValue this[int index] => index < count ? stack.Values[start + index] : LuaValue.Nil;

    public bool Has(int index) => !this[index].IsNil;

    public LuaValue Any(int index) => index < Count ? this[index] : throw Bad(index, "value expected");

    public string String(int index) => LuaValues.TryText(this[index]) ?? throw Expected(index, "string");

    public double Number(int index) => LuaValues.TryNumber(this[index]) ?? throw Expected(index, "number");

    /// <summary>Returns a number without its fraction, limited to the range of the result.</summary>
    public int Integer(int index) => (int)Number(index);

    public int Integer(int index, int fallback) => Has(index) ? Integer(index) : fallback;

    public LuaValue Function(int index) => this[index].Type == LuaType.Function ? this[index] : throw Expected(index, "function");

    public LuaTable Table(int index) => this[index].AsTable ?? throw Expected(index, "table");

    public LuaTable WritableTable(int index) =>
        Table(index) is var table && !table.IsReadOnly ? table : throw ScriptError.ReadOnly(level: 1);

    /// <summary>Replaces the function with its result.</summary>
    public int Return(LuaValue result)
    {
        stack.Values[start - 1] = result;
        return 1;
    }

    /// <summary>Replaces the function and its arguments with its results.</summary>
    public int Return(params ReadOnlySpan<LuaValue> results)
    {
        LuaValues.Copy(results, Results(results.Length));
        return results.Length;
    }

    /// <summary>Returns the place for results, which overlaps the arguments. The function fills it and returns its length.</summary>
    public Span<LuaValue> Results(int length)
    {
        stack.Reserve(start - 1 + length);
        return stack.Values.AsSpan(start - 1, length);
    }

    public ScriptError Bad(int index, string problem) => ScriptError.At($"bad argument #{index + 1} to '{name}' ({problem})");

    public ScriptError Expected(int index, string type) =>
        Bad(index, $"{type} expected, got {(index < Count ? LuaValues.TypeOf(this[index]) : "no value")}");
}
