using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Compiler;

/// <summary>Compiles expressions while it reads them.</summary>
/// <param name="lexer">The source.</param>
/// <param name="scopes">The variables in scope.</param>
/// <param name="parseFunction">Compiles the parameters and body that follow the keyword <c>function</c>.</param>
internal sealed class ExpressionParser(Lexer lexer, Scopes scopes, Func<Token, Expression> parseFunction)
{
    private const int ConcatenationPrecedence = 4;
    private const int UnaryPrecedence = 7;
    private const int ElementsPerStore = 50;

    private FunctionBuilder Code => scopes.Function;

    /// <summary>Parses an expression whose binary operators all bind more tightly than <paramref name="above"/>.</summary>
    public Expression Parse(int above = 0)
    {
        scopes.Descend();
        Expression left = lexer.Current.Kind is "not" or "-" or "#" ? Unary(lexer.Advance().Kind) : Simple();
        while (PrecedenceOf(lexer.Current.Kind) is var precedence && precedence > above)
        {
            left = lexer.Advance().Kind switch
            {
                "and" => Logical(Operation.JumpUnless, left, precedence),
                "or" => Logical(Operation.JumpIf, left, precedence),
                ".." => Concatenation(left),
                "^" => Binary("^", left, precedence - 1),
                var symbol => Binary(symbol, left, precedence),
            };
        }

        scopes.Ascend();
        return left;
    }

    /// <summary>Parses a list, pushes all of its expressions but the last, and returns that one.</summary>
    public Expression ParseList(out int count)
    {
        Expression last = Parse();
        for (count = 1; lexer.Accept(","); count++)
        {
            Code.Push(last);
            last = Parse();
        }

        return last;
    }

    /// <summary>Pushes all values of the last expression of a list, and returns the list's length for an instruction.</summary>
    public int PushAll(Expression last, int count)
    {
        if (last.Kind == ExpressionKind.Multiple)
        {
            Code.SetResults(last, Instruction.All);
            return Instruction.All;
        }

        Code.Push(last);
        return count;
    }

    /// <summary>Parses a name or a parenthesized expression, with any fields and calls that follow it.</summary>
    public Expression ParseSuffixed()
    {
        Token first = lexer.Current.Kind is Token.Name or "(" ? lexer.Advance() : throw lexer.Error("unexpected symbol");
        Expression value = first.Kind == "(" ? Code.Evaluate(Parse()) : scopes.Resolve(first.Value.AsString!);
        if (first.Kind == "(")
            lexer.ExpectClosing(")", first);
        while (true)
        {
            switch (lexer.Current.Kind)
            {
                case "." or "[":
                    value = ParseField(value);
                    break;
                case ":":
                    value = MethodCall(value);
                    break;
                case "(" or "{" or Token.String:
                    value = Call(Code.Push(value), value.Name, implicitArguments: 0);
                    break;
                default:
                    return value;
            }
        }
    }

    /// <summary>Parses a key in brackets, or a separator and a name.</summary>
    public Expression ParseField(Expression table)
    {
        int operand = Code.ToOperand(table);
        Expression key = lexer.Advance().Kind == "[" ? BracketedKey() : Code.Constant(lexer.Expect(Token.Name).Value);
        return new Expression(ExpressionKind.Field, operand, $"field '{Code.ValueOf(key)?.AsString ?? "?"}'", Code.ToOperand(key), table.Name);
    }

    private static int PrecedenceOf(string symbol) => symbol switch
    {
        "or" => 1,
        "and" => 2,
        "<" or ">" or "<=" or ">=" or "~=" or "==" => 3,
        ".." => ConcatenationPrecedence,
        "+" or "-" => 5,
        "*" or "/" or "%" => 6,
        "^" => UnaryPrecedence + 1,
        _ => 0,
    };

    /// <summary>Lua 5.1 rounds the sizes of a constructor up to four significant bits, which shows in the length of a table with holes.</summary>
    private static int RoundSize(int size)
    {
        int shift = 0;
        for (; size >= 16; shift++)
            size = (size + 1) / 2;
        return size << shift;
    }

    private Expression BracketedKey()
    {
        Expression key = Code.Evaluate(Parse());
        lexer.Expect("]");
        return key;
    }

    private Expression Simple()
    {
        switch (lexer.Current.Kind)
        {
            case Token.Number or Token.String or "nil":
                return Code.Constant(lexer.Advance().Value);
            case "true" or "false":
                return Code.Constant(lexer.Advance().Kind == "true");
            case "...":
                Code.ReadsVarargs = Code.HasVarargs ? true : throw lexer.Error("cannot use '...' outside a vararg function");
                lexer.Advance();
                return new Expression(ExpressionKind.Multiple, Code.Emit(new(Operation.Varargs, Code.Reserve(), 0, 1)));
            case "{":
                return Constructor();
            case "function":
                return parseFunction(lexer.Advance());
            default:
                return ParseSuffixed();
        }
    }

    private Expression Unary(string symbol)
    {
        Expression value = Parse(UnaryPrecedence);
        if (symbol == "-" && Code.ValueOf(value) is { IsNumber: true } constant)
            return Code.Constant(-constant.Number);
        int operand = Code.ToOperand(value);
        Code.Release(operand);
        Code.Describe(operand, value.Name);
        return Code.EmitPending(symbol switch { "-" => Operation.Negate, "#" => Operation.Length, _ => Operation.Not }, operand, operand);
    }

    private Expression Binary(string symbol, Expression left, int precedence)
    {
        int first = Code.ToOperand(left);
        Expression right = Parse(precedence);
        int second = Code.ToOperand(right);
        Code.Release(first);
        Code.Release(second);
        Operation operation = symbol switch
        {
            "+" => Operation.Add,
            "-" => Operation.Subtract,
            "*" => Operation.Multiply,
            "/" => Operation.Divide,
            "%" => Operation.Modulo,
            "^" => Operation.Power,
            "==" => Operation.Equal,
            "~=" => Operation.NotEqual,
            "<" or ">" => Operation.Less,
            _ => Operation.LessOrEqual,
        };
        if (operation <= Operation.Power)
        {
            Code.Describe(first, left.Name);
            Code.Describe(second, right.Name);
        }

        return symbol[0] == '>' ? Code.EmitPending(operation, second, first) : Code.EmitPending(operation, first, second);
    }

    private Expression Logical(Operation skip, Expression left, int precedence)
    {
        int register = Code.Push(left);
        int jump = Code.Emit(new(skip, 0, register));
        Code.Release(register);
        Code.Push(Parse(precedence));
        Code.Land(jump);
        return new Expression(ExpressionKind.Operand, register);
    }

    private Expression Concatenation(Expression left)
    {
        List<(int Register, string? Name)> parts = [(Code.Push(left), left.Name)];
        do
        {
            Expression part = Parse(ConcatenationPrecedence);
            parts.Add((Code.Push(part), part.Name));
        }
        while (lexer.Accept(".."));
        foreach ((int register, string? name) in parts)
            Code.Describe(register, name);
        Code.Release(parts[0].Register);
        return Code.EmitPending(Operation.Concatenate, parts[0].Register, parts[^1].Register);
    }

    private Expression MethodCall(Expression target)
    {
        int operand = Code.ToOperand(target);
        lexer.Advance();
        LuaValue name = lexer.Expect(Token.Name).Value;
        Code.Release(operand);
        int function = Code.Reserve(2);
        Code.Describe(operand, target.Name);
        Code.Emit(new(Operation.GetMethod, function, operand, Code.Constant(name).Index));
        return Call(function, $"method '{name.AsString}'", implicitArguments: 1);
    }

    private Expression Call(int function, string? name, int implicitArguments)
    {
        Token opening = lexer.Current;
        int arguments = implicitArguments;
        if (opening.Kind is "{" or Token.String)
        {
            arguments = PushAll(Simple(), arguments + 1);
        }
        else
        {
            if (!lexer.Accept("("))
                throw lexer.Error("function arguments expected");
            if (lexer.Current.Kind != ")")
                arguments = PushAll(ParseList(out int count), arguments + count);
            lexer.ExpectClosing(")", opening);
        }

        Code.Free = function + 1;
        Code.Describe(function, name);
        return new Expression(ExpressionKind.Multiple, Code.Emit(new(Operation.Call, function, arguments, 1), opening.Line));
    }

    private Expression Constructor()
    {
        Token opening = lexer.Advance();
        int table = Code.Reserve();
        int creation = Code.Emit(new(Operation.NewTable, table));
        (int stored, int waiting, int fields) = (0, 0, 0);
        for (bool isLast = lexer.Current.Kind == "}"; !isLast;)
        {
            Expression? element = null;
            if (lexer.Current.Kind == "[" || (lexer.Current.Kind == Token.Name && lexer.Ahead.Kind == "="))
            {
                int key = Code.ToOperand(lexer.Accept("[") ? BracketedKey() : Code.Constant(lexer.Advance().Value));
                lexer.Expect("=");
                Code.Assign(new Expression(ExpressionKind.Field, table, Key: key), Parse());
                (Code.Free, fields) = (table + 1 + waiting, fields + 1);
            }
            else
            {
                element = Parse();
            }

            isLast = !(lexer.Accept(",") || lexer.Accept(";")) || lexer.Current.Kind == "}";
            int count = waiting;
            if (isLast && element is { Kind: ExpressionKind.Multiple } multiple)
                count = PushAll(multiple, count);
            else if (element is { } single)
                count = waiting = Code.Push(single) - table;
            if (count == ElementsPerStore || (isLast && count != 0))
            {
                Code.Emit(new(Operation.SetElements, table, count, stored));
                (Code.Free, stored, waiting) = (table + 1, stored + waiting, 0);
            }
        }

        lexer.ExpectClosing("}", opening);
        Code[creation] = new(Operation.NewTable, table, RoundSize(stored), RoundSize(fields));
        return new Expression(ExpressionKind.Operand, table);
    }
}
