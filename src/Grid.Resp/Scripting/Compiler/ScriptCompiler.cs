using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Compiler;

/// <summary>Compiles Lua 5.1 in one pass and in linear time. This type parses statements, and <see cref="ExpressionParser"/> the rest.</summary>
internal sealed class ScriptCompiler
{
    public const string ChunkName = "user_script";

    /// <summary>The name of a library's code in error messages.</summary>
    public const string LibraryChunkName = "user_function";

    /// <summary>The maximum length of a script, which bounds the time to compile it.</summary>
    public const int MaxLength = 256 << 10;

    /// <summary>The registers before the variables of a <c>for</c> loop, which hold its state.</summary>
    private const int LoopState = 3;

    private readonly Lexer _lexer;
    private readonly Scopes _scopes;
    private readonly ExpressionParser _expressions;
    private readonly ConstantLocals? _constants;

    private ScriptCompiler(string source, string chunkName, LuaTable? libraries)
    {
        _lexer = new Lexer(source, chunkName);
        _scopes = new Scopes(_lexer);
        _expressions = new ExpressionParser(_lexer, _scopes, keyword => Function(keyword, isMethod: false));
        _constants = libraries is null ? null : new ConstantLocals(Code, libraries);
    }

    private FunctionBuilder Code => _scopes.Function;

    private bool IsAtEndOfBlock => _lexer.Current.Kind is "end" or "else" or "elseif" or "until" or Token.EndOfSource;

    /// <summary>Returns code that any sandbox can run, or null and the error.</summary>
    /// <param name="source">The source.</param>
    /// <param name="chunkName">Its name in error messages.</param>
    /// <param name="error">The error.</param>
    /// <param name="libraries">For code that is called once per run, the globals from which <see cref="ConstantLocals"/> can read.</param>
    public static Prototype? TryCompile(string source, string chunkName, out string error, LuaTable? libraries = null)
    {
        error = "";
        ScriptCompiler compiler = new(source, chunkName, libraries);
        try
        {
            compiler._lexer.Advance();
            compiler.Statements();
            compiler._lexer.Expect(Token.EndOfSource);
            compiler._constants?.Fold();
            return compiler.Code.Build();
        }
        catch (FormatException invalid)
        {
            error = invalid.Message;
            return null;
        }
    }

    private void Statements()
    {
        _scopes.Descend();
        for (bool hasReturned = false; !hasReturned && !IsAtEndOfBlock; Code.Free = Code.Locals)
        {
            hasReturned = _lexer.Current.Kind == "return";
            if (_lexer.Current.Kind != ";")
                Statement();
            _lexer.Accept(";");
        }

        _scopes.Ascend();
    }

    private void Statement()
    {
        Token keyword = _lexer.Current;
        if (keyword.Kind is not ("if" or "while" or "do" or "for" or "repeat" or "function" or "local" or "return" or "break"))
        {
            CallOrAssignment();
            return;
        }

        switch (_lexer.Advance().Kind)
        {
            case "if":
                If(keyword);
                break;
            case "do":
                Block();
                _lexer.ExpectClosing("end", keyword);
                break;
            case "function":
                NamedFunction(keyword);
                break;
            case "local":
                int register = Code.Locals, first = Code.Next;
                Local();
                if (_scopes.IsOutermost && Code.Locals == register + 1 && Code.Next > first && Code[Code.Next - 1].A == register)
                    _constants?.OnDeclared(register, first);
                break;
            case "return":
                Return();
                break;
            case "break":
                (Code.Breaks ?? throw _lexer.Error("no loop to break")).Add(Code.EmitJump());
                break;
            default:
                Loop(keyword);
                break;
        }
    }

    private (int Locals, int Captured) OpenScope() => (Code.Locals, Code.CapturedLocals);

    /// <summary>Each run of a block has its own variables, so closures must take them along when it ends.</summary>
    private void CloseScope((int Locals, int Captured) scope)
    {
        if (Code.CapturedLocals != scope.Captured)
            Code.Emit(new(Operation.Close, scope.Locals));
        _scopes.Leave(scope.Locals);
    }

    /// <summary>Parses a block whose first registers are the variables of its loop.</summary>
    private void Block(params List<string> variables)
    {
        (int, int) scope = OpenScope();
        Code.Reserve(variables.Count);
        variables.ForEach(_scopes.Declare);
        Statements();
        CloseScope(scope);
    }

    /// <summary>Parses a condition, and returns the jump that is taken if it is false.</summary>
    private int Condition()
    {
        int operand = Code.ToOperand(_expressions.Parse());
        Code.Release(operand);
        return Code.Emit(new(Operation.JumpUnless, 0, operand));
    }

    private void If(Token keyword)
    {
        List<int> exits = [];
        do
        {
            int skip = Condition();
            _lexer.Expect("then");
            Block();
            if (_lexer.Current.Kind is "else" or "elseif")
                exits.Add(Code.EmitJump());
            Code.Land(skip);
        }
        while (_lexer.Accept("elseif"));
        if (_lexer.Accept("else"))
            Block();
        _lexer.ExpectClosing("end", keyword);
        exits.ForEach(Code.Land);
    }

    private void Loop(Token keyword)
    {
        (List<int>? outer, List<int> exits, (int, int) scope) = (Code.Breaks, [], OpenScope());
        Code.Breaks = exits;
        int start = Code.Next;
        if (keyword.Kind == "for")
        {
            For(keyword);
        }
        else if (keyword.Kind == "while")
        {
            exits.Add(Condition());
            LoopBody(keyword, []);
            Code.EmitJump(start);
        }
        else
        {
            // The condition sees the variables of the block.
            Statements();
            _lexer.ExpectClosing("until", keyword);
            int condition = Code.ToOperand(_expressions.Parse());
            CloseScope(scope);
            Code.Emit(new(Operation.JumpUnless, 0, condition, start));
        }

        exits.ForEach(Code.Land);
        CloseScope(scope);
        Code.Breaks = outer;
    }

    private void LoopBody(Token keyword, List<string> variables)
    {
        _lexer.Expect("do");
        Block(variables);
        _lexer.ExpectClosing("end", keyword);
    }

    private void For(Token keyword)
    {
        int state = Code.Free;
        List<string> variables = Names();
        bool isNumeric = variables.Count == 1 && _lexer.Accept("=");
        if (isNumeric)
        {
            Code.Push(_expressions.Parse());
            _lexer.Expect(",");
            Code.Push(_expressions.Parse());
            Code.Push(_lexer.Accept(",") ? _expressions.Parse() : Code.Constant(1));
        }
        else
        {
            if (!_lexer.Accept("in"))
                throw _lexer.Error(variables.Count == 1 ? "'=' or 'in' expected" : "'in' expected");
            PushExactly(LoopState, _expressions.ParseList(out int count), count);

            // The iterator is called with a copy of the state.
            Code.Free = Code.Reserve(LoopState);
        }

        for (int i = 0; i < LoopState; i++)
            _scopes.Declare("(for state)");
        int entry = isNumeric ? Code.Emit(new(Operation.StartCount, state)) : Code.EmitJump();
        LoopBody(keyword, variables);
        Code.Land(entry);
        Code.Emit(new(isNumeric ? Operation.Count : Operation.Iterate, state, variables.Count, entry + 1), keyword.Line);
    }

    private List<string> Names()
    {
        List<string> names = [];
        do
            names.Add(_lexer.Expect(Token.Name).Value.AsString!);
        while (_lexer.Accept(","));
        return names;
    }

    /// <summary>Completes a list of <paramref name="count"/> expressions, so that it leaves <paramref name="wanted"/> values.</summary>
    private void PushExactly(int wanted, Expression last, int count)
    {
        if (last.Kind == ExpressionKind.Multiple)
        {
            Code.SetResults(last, Math.Max(wanted - count + 1, 0));
            Code.Free -= Math.Max(count - 1 - wanted, 0);
            return;
        }

        Code.Push(last);
        int first = Code.Reserve(wanted - count);
        if (wanted > count)
            Code.Emit(new(Operation.LoadNil, first, wanted - count));
    }

    private void Local()
    {
        if (_lexer.Current.Kind == "function")
        {
            Token keyword = _lexer.Advance();
            int register = Code.Reserve();
            _scopes.Declare(_lexer.Expect(Token.Name).Value.AsString!);
            Code.MoveTo(register, Function(keyword, isMethod: false));
            return;
        }

        List<string> names = Names();
        if (_lexer.Accept("="))
            PushExactly(names.Count, _expressions.ParseList(out int count), count);
        else
            Code.Emit(new(Operation.LoadNil, Code.Reserve(names.Count), names.Count));
        names.ForEach(_scopes.Declare);
    }

    private void NamedFunction(Token keyword)
    {
        Expression target = _scopes.Resolve(_lexer.Expect(Token.Name).Value.AsString!);
        bool isMethod = false;
        while (!isMethod && _lexer.Current.Kind is "." or ":")
        {
            isMethod = _lexer.Current.Kind == ":";
            target = _expressions.ParseField(target);
        }

        Code.Assign(target, Function(keyword, isMethod), keyword.Line);
    }

    private Expression Function(Token keyword, bool isMethod)
    {
        FunctionBuilder outer = Code, function = _scopes.Function = new FunctionBuilder(_lexer, outer);
        if (isMethod)
            _scopes.Declare("self");
        _lexer.Expect("(");
        for (bool hasMore = _lexer.Current.Kind != ")"; hasMore; hasMore = !function.HasVarargs && _lexer.Accept(","))
        {
            function.HasVarargs = _lexer.Accept("...");
            _scopes.Declare(function.HasVarargs ? "arg" : _lexer.Expect(Token.Name).Value.AsString!);
        }

        _lexer.Expect(")");
        function.Parameters = function.Locals - (function.HasVarargs ? 1 : 0);
        function.Reserve(function.Locals);
        Statements();
        _lexer.ExpectClosing("end", keyword);
        _scopes.Leave(0);
        _scopes.Function = outer;
        return outer.Closure(function.Build());
    }

    private void Return()
    {
        (int first, int count) = (Code.Free, 0);
        if (!IsAtEndOfBlock && _lexer.Current.Kind != ";")
        {
            Expression last = _expressions.ParseList(out count);
            if (count == 1 && last.Kind == ExpressionKind.Multiple && Code[last.Index].Operation == Operation.Call)
                Code[last.Index] = Code[last.Index] with { Operation = Operation.TailCall };
            count = _expressions.PushAll(last, count);
        }

        Code.Emit(new(Operation.Return, first, count));
    }

    private void CallOrAssignment()
    {
        int start = _lexer.Current.Start;
        Expression first = _expressions.ParseSuffixed();
        if (first.Kind == ExpressionKind.Multiple)
        {
            Code.SetResults(first, 0);
            return;
        }

        List<Expression> targets = [];
        AddTarget(targets, first);
        while (_lexer.Accept(","))
            AddTarget(targets, _expressions.ParseSuffixed());
        Token equals = _lexer.Expect("=");
        bool isCounter = _lexer.ChunkName == LibraryChunkName && targets.Count == 1
            && IsCounter(_lexer.Source[start..equals.Start].TrimEnd(), _lexer.Source[_lexer.Current.Start..]);
        int values = Code.Free, unassigned = targets.Count;
        Expression last = _expressions.ParseList(out int count);
        if (count == targets.Count)
            Code.Assign(targets[--unassigned], last, isCounter: isCounter);
        else
            PushExactly(targets.Count, last, count);
        while (--unassigned >= 0)
            Code.Assign(targets[unassigned], new Expression(ExpressionKind.Operand, values + unassigned));
    }

    /// <summary>Returns whether the source of a value starts with <c>target +</c> or <c>(target or initial) +</c>, or subtracts.</summary>
    private static bool IsCounter(ReadOnlySpan<char> target, ReadOnlySpan<char> value)
    {
        bool hasInitial = value.StartsWith('(');
        value = hasInitial ? value[1..].TrimStart() : value;
        if (!value.StartsWith(target))
            return false;
        value = value[target.Length..].TrimStart();
        if (hasInitial && value.StartsWith("or ", StringComparison.Ordinal))
            value = value[(value.IndexOf(')') + 1)..].TrimStart();
        return value is ['+', ..] or ['-', not '-', ..];
    }

    /// <summary>Targets are assigned from right to left, so in <c>t[i], i = 1, 2</c> the field needs a copy of the local.</summary>
    private void AddTarget(List<Expression> targets, Expression target)
    {
        if (target.Kind is ExpressionKind.Operand or ExpressionKind.Pending or ExpressionKind.Multiple)
            throw _lexer.Error("syntax error");
        if (targets.Count == Scopes.MaxLocals)
            throw _lexer.Error($"assignment has more than {Scopes.MaxLocals} variables");
        int? copy = null;
        for (int i = 0; i < targets.Count; i++)
        {
            if (target.Kind == ExpressionKind.Local && targets[i].Kind == ExpressionKind.Field)
                targets[i] = targets[i] with { Index = Preserve(targets[i].Index), Key = Preserve(targets[i].Key) };
        }

        targets.Add(target);

        int Preserve(int operand) => operand == target.Index ? copy ??= Code.Push(target) : operand;
    }
}
