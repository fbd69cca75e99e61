using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Compiler;

/// <summary>Creates the closures of a script at compile time if they are the same in every run.</summary>
/// <remarks>
/// Libraries such as BullMQ begin each script with dozens of local functions, of which a run calls a few. A local is constant if it is
/// declared outside all blocks, is never assigned, and holds a literal, a part of the read-only libraries, or a function that captures only
/// constants. The declaration runs once per run, and nothing can change such a closure, so runs and threads can share it.
/// </remarks>
/// <param name="script">The script's outermost function.</param>
/// <param name="libraries">The global variables that are the same in every run.</param>
internal sealed class ConstantLocals(FunctionBuilder script, LuaTable libraries)
{
    private readonly List<(int Register, int First, int End)> _declarations = [];
    private readonly Dictionary<int, Upvalue> _constants = [];

    /// <summary>Records that the instructions from <paramref name="first"/> on initialize a local outside all blocks.</summary>
    public void OnDeclared(int register, int first) => _declarations.Add((register, first, script.Next));

    /// <summary>Replaces the creation of each constant closure. Call this at the end, when all assignments are known.</summary>
    public void Fold()
    {
        foreach ((int register, int first, int end) in _declarations)
        {
            if (script.IsAssigned(register))
                continue;
            if (end - first == 1 && script[first].Operation == Operation.NewClosure)
                FoldClosure(register, first);
            else if (Evaluate(first, end) is { IsNil: false } value)
                _constants[register] = new Upvalue(value);
        }
    }

    private void FoldClosure(int register, int index)
    {
        Prototype function = script.FunctionAt(script[index].B);
        if (!Array.TrueForAll(function.Captures, captured => captured == register || _constants.ContainsKey(captured)))
            return;

        // A recursive function captures its own variable.
        Upvalue variable = _constants[register] = new Upvalue(LuaValue.Nil);
        variable.Value = new Closure(function, [.. function.Captures.Select(captured => _constants[captured])]);
        script[index] = new Instruction(Operation.Move, register, script.Constant(variable.Value).Index);
    }

    /// <summary>Returns the value of a literal, a global such as <c>tonumber</c> or a field such as <c>redis.call</c>, or nil.</summary>
    private LuaValue Evaluate(int first, int end)
    {
        Instruction load = script[first];
        LuaValue value = load switch
        {
            { Operation: Operation.Move, B: < 0 } => script.ConstantAt(load.B),
            { Operation: Operation.GetGlobal } => libraries[script.ConstantAt(load.B)],
            _ => LuaValue.Nil,
        };
        if (end - first == 1)
            return value;
        Instruction field = script[first + 1];
        bool isField = end - first == 2 && field is { Operation: Operation.GetIndex, C: < 0 } && field.B == load.A;
        return isField && value.AsTable is { } library ? library[script.ConstantAt(field.C)] : LuaValue.Nil;
    }
}
