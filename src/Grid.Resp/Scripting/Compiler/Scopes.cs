using System.Runtime.CompilerServices;

namespace Grid.Resp.Scripting.Compiler;

/// <summary>Tracks the function that is being compiled, the local variables in scope, and the depth of nesting.</summary>
internal sealed class Scopes(Lexer lexer)
{
    public const int MaxLocals = 200;

    private const int MaxDepth = 200;

    private readonly Dictionary<string, Local?> _visible = [];
    private readonly Stack<Local> _declared = new();
    private int _depth;

    public FunctionBuilder Function { get; set; } = new(lexer, parent: null) { HasVarargs = true };

    /// <summary>Whether the current statement is in no block and no function.</summary>
    public bool IsOutermost => _depth == 1;

    /// <summary>Limits the parser's recursion.</summary>
    public void Descend()
    {
        if (++_depth > MaxDepth || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw lexer.Error("chunk has too many syntax levels");
    }

    public void Ascend() => _depth--;

    /// <summary>Gives the register after the last local a name.</summary>
    public void Declare(string name)
    {
        if (Function.Locals == MaxLocals)
            throw lexer.Error($"function has more than {MaxLocals} local variables");
        _declared.Push(_visible[name] = new Local(name, Function, Function.AddLocal(), _visible.GetValueOrDefault(name)));
    }

    /// <summary>Ends the scope of the function's locals from a register on.</summary>
    public void Leave(int register)
    {
        for (; Function.Locals > register; Function.Locals--)
        {
            Local local = _declared.Pop();
            _visible[local.Name] = local.Shadowed;
        }

        Function.Free = register;
    }

    public Expression Resolve(string name) => _visible.GetValueOrDefault(name) switch
    {
        null => new(ExpressionKind.Global, Function.Constant(name).Index, $"global '{name}'"),
        var local when local.Owner == Function => new(ExpressionKind.Local, local.Register, local.Description),
        var local => new(ExpressionKind.Upvalue, Function.Capture(local.Owner, local.Register), $"upvalue '{name}'"),
    };

    private sealed record Local(string Name, FunctionBuilder Owner, int Register, Local? Shadowed)
    {
        public string Description { get; } = $"local '{Name}'";
    }
}
