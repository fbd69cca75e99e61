using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Compiler;

internal enum ExpressionKind
{
    /// <summary>A register or constant that cannot be assigned to.</summary>
    Operand,
    Local,
    Upvalue,
    Global,
    Field,

    /// <summary>An instruction whose target register is still open.</summary>
    Pending,

    /// <summary>A call or <c>...</c>, whose number of results is still open.</summary>
    Multiple,
}

/// <summary>An expression whose last instruction depends on how it is used.</summary>
/// <param name="Kind">The kind.</param>
/// <param name="Index">The operand, upvalue or instruction. For a field, it is the table's operand.</param>
/// <param name="Name">The description of the variable that the value comes from.</param>
/// <param name="Key">The operand of a field's key.</param>
/// <param name="TableName">The description of a field's table.</param>
internal readonly record struct Expression(ExpressionKind Kind, int Index, string? Name = null, int Key = 0, string? TableName = null);

/// <summary>Collects the instructions of one function, and allocates its registers: first the locals, and then a stack of temporaries.</summary>
internal sealed class FunctionBuilder(Lexer lexer, FunctionBuilder? parent)
{
    private readonly List<Instruction> _code = [];
    private readonly List<int> _lines = [];
    private readonly List<LuaValue> _constants = [];
    private readonly List<Prototype> _functions = [];
    private readonly List<int> _captures = [];
    private readonly Dictionary<(FunctionBuilder Owner, int Register), int> _upvalues = [];
    private readonly Dictionary<(int, int), string> _operandNames = [];
    private readonly HashSet<int> _assigned = [];
    private int _registers;

    public int Parameters { get; set; }

    public bool HasVarargs { get; set; }

    public bool ReadsVarargs { get; set; }

    /// <summary>The number of registers that hold the locals in scope.</summary>
    public int Locals { get; set; }

    /// <summary>The first unused register.</summary>
    public int Free { get; set; }

    /// <summary>Counts the captures of this function's locals by nested functions.</summary>
    public int CapturedLocals { get; private set; }

    /// <summary>The jumps out of the innermost loop, or null outside a loop.</summary>
    public List<int>? Breaks { get; set; }

    /// <summary>The index of the next instruction.</summary>
    public int Next => _code.Count;

    public Instruction this[int index]
    {
        get => _code[index];
        set => _code[index] = value;
    }

    public int Emit(Instruction instruction, int? line = null)
    {
        _code.Add(instruction);
        _lines.Add(line ?? lexer.PreviousLine);
        return _code.Count - 1;
    }

    public Expression EmitPending(Operation operation, int b, int c = 0) => new(ExpressionKind.Pending, Emit(new(operation, 0, b, c)));

    /// <summary>Emits a jump that is always taken.</summary>
    public int EmitJump(int target = 0) => Emit(new(Operation.JumpIf, 0, Constant(true).Index, target));

    /// <summary>Makes an earlier jump continue at the next instruction.</summary>
    public void Land(int jump) => _code[jump] = _code[jump] with { C = Next };

    /// <summary>Records where an operand of the next instruction comes from.</summary>
    public void Describe(int operand, string? name)
    {
        if (name is not null)
            _operandNames[(Next, operand)] = name;
    }

    public Expression Constant(LuaValue value)
    {
        // The names in the libraries are literals, and a table finds an identical key without comparing its text.
        if (value.AsString is { } text)
            value = string.IsInterned(text) ?? text;
        _constants.Add(value.WithHash());
        return new Expression(ExpressionKind.Operand, ~(_constants.Count - 1));
    }

    public LuaValue ConstantAt(int operand) => _constants[~operand];

    public Prototype FunctionAt(int index) => _functions[index];

    /// <summary>Returns whether any function assigns to the latest local that was declared in a register.</summary>
    public bool IsAssigned(int register) => _assigned.Contains(register);

    /// <summary>Takes the register after the last local for a new one.</summary>
    public int AddLocal()
    {
        _assigned.Remove(Locals);
        return Locals++;
    }

    public LuaValue? ValueOf(Expression expression) =>
        expression is { Kind: ExpressionKind.Operand, Index: < 0 } ? _constants[~expression.Index] : default(LuaValue?);

    public Expression Closure(Prototype function)
    {
        _functions.Add(function);
        return EmitPending(Operation.NewClosure, _functions.Count - 1);
    }

    /// <summary>Returns the index of the upvalue for a local of an enclosing function.</summary>
    public int Capture(FunctionBuilder owner, int register)
    {
        if (_upvalues.TryGetValue((owner, register), out int index))
            return index;
        owner.CapturedLocals++;
        _captures.Add(parent == owner ? register : ~parent!.Capture(owner, register));
        return _upvalues[(owner, register)] = _captures.Count - 1;
    }

    /// <summary>Takes registers and returns the first.</summary>
    public int Reserve(int count = 1)
    {
        Free += count;
        _registers = Math.Max(_registers, Free);
        return Free - count;
    }

    /// <summary>Frees an operand if it is a temporary, and with it all later ones.</summary>
    public void Release(int operand)
    {
        if (operand >= Locals)
            Free = Math.Min(Free, operand);
    }

    /// <summary>Reduces an expression to one value, which is an operand or a pending instruction.</summary>
    public Expression Evaluate(Expression expression)
    {
        switch (expression.Kind)
        {
            case ExpressionKind.Local:
                return expression with { Kind = ExpressionKind.Operand };
            case ExpressionKind.Upvalue:
                return EmitPending(Operation.GetUpvalue, expression.Index) with { Name = expression.Name };
            case ExpressionKind.Global:
                return EmitPending(Operation.GetGlobal, expression.Index) with { Name = expression.Name };
            case ExpressionKind.Field:
                Release(expression.Index);
                Release(expression.Key);
                Describe(expression.Index, expression.TableName);
                return EmitPending(Operation.GetIndex, expression.Index, expression.Key) with { Name = expression.Name };
            case ExpressionKind.Multiple:
                return new Expression(ExpressionKind.Operand, _code[expression.Index].A);
            default:
                return expression;
        }
    }

    /// <summary>Evaluates an expression. A local or a constant needs no register of its own.</summary>
    public int ToOperand(Expression expression)
    {
        expression = Evaluate(expression);
        return expression.Kind == ExpressionKind.Operand ? expression.Index : Push(expression);
    }

    /// <summary>Evaluates an expression into the next temporary.</summary>
    public int Push(Expression expression)
    {
        expression = Evaluate(expression);
        if (expression.Kind == ExpressionKind.Operand)
            Release(expression.Index);
        int register = Reserve();
        MoveTo(register, expression);
        return register;
    }

    /// <summary>Sets the number of results of a call or <c>...</c>, and takes their registers.</summary>
    public void SetResults(Expression multiple, int count)
    {
        _code[multiple.Index] = _code[multiple.Index] with { C = count };
        Reserve(Math.Max(count, 0) - 1);
    }

    /// <param name="target">The variable or field.</param>
    /// <param name="value">The value.</param>
    /// <param name="line">The line of the assignment, if it is not that of the last token.</param>
    /// <param name="isCounter">Whether to emit <see cref="Operation.NoteCounter"/>.</param>
    public void Assign(Expression target, Expression value, int? line = null, bool isCounter = false)
    {
        if (target.Kind is ExpressionKind.Local or ExpressionKind.Upvalue)
            NoteAssigned(target.Kind == ExpressionKind.Local ? target.Index : ~target.Index);
        if (target.Kind == ExpressionKind.Local)
        {
            MoveTo(target.Index, Evaluate(value));
            return;
        }

        int operand = ToOperand(value);
        if (isCounter && target.Kind != ExpressionKind.Global)
            Emit(new(Operation.NoteCounter, 0));
        Describe(target.Index, target.TableName);
        Instruction store = target.Kind switch
        {
            ExpressionKind.Upvalue => new(Operation.SetUpvalue, target.Index, operand),
            ExpressionKind.Global => new(Operation.SetGlobal, 0),
            _ => new(Operation.SetIndex, target.Index, target.Key, operand),
        };
        Emit(store, line);
    }

    public Prototype Build()
    {
        Emit(new(Operation.Return, 0));
        return new Prototype
        {
            ChunkName = lexer.ChunkName,
            Code = [.. _code],
            Lines = [.. _lines],
            Constants = [.. _constants],
            Functions = [.. _functions],
            Captures = [.. _captures],
            OperandNames = _operandNames,
            Registers = _registers + 1,
            Parameters = Parameters,
            HasVarargs = HasVarargs,
            UsesArgTable = HasVarargs && !ReadsVarargs && parent is not null,
        };
    }

    /// <summary>Puts an evaluated expression into a register.</summary>
    public void MoveTo(int register, Expression value)
    {
        if (value.Kind == ExpressionKind.Pending)
            _code[value.Index] = _code[value.Index] with { A = register };
        else if (value.Index != register)
            Emit(new(Operation.Move, register, value.Index));
    }

    /// <param name="variable">A register, or the complement of the index of an upvalue.</param>
    private void NoteAssigned(int variable)
    {
        if (variable >= 0)
            _assigned.Add(variable);
        else
            parent!.NoteAssigned(_captures[~variable]);
    }
}
