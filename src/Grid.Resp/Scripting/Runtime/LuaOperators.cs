using System.Runtime.CompilerServices;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>The operators of Lua 5.1, with their coercions, metamethods and errors.</summary>
/// <remarks>An <c>operand</c> parameter says where the running instruction got a value, so that an error can name its variable.</remarks>
internal static class LuaOperators
{
    private const int MaxMetatableChain = 100;
    private const int Unnamed = int.MinValue;

    private static readonly LuaValue IndexKey = Key("__index"), NewIndexKey = Key("__newindex"), CallKey = Key("__call");
    private static readonly LuaValue ConcatKey = Key("__concat"), EqualKey = Key("__eq"), LessKey = Key("__lt"), LessOrEqualKey = Key("__le");

    /// <summary>In the order of the operations from <see cref="Operation.Add"/> on.</summary>
    private static readonly LuaValue[] ArithmeticKeys =
        [Key("__add"), Key("__sub"), Key("__mul"), Key("__div"), Key("__mod"), Key("__pow"), Key("__unm")];

    private static Interpreter Interpreter => Sandbox.Current.Interpreter;

    public static LuaTable? MetatableOf(LuaValue value) =>
        value.AsTable is { } table ? table.Metatable : value.AsString is null ? null : Sandbox.Current.Environment.StringMetatable;

    /// <summary>Returns a field of a value's metatable, or nil.</summary>
    public static LuaValue MetamethodOf(LuaValue value, LuaValue name) => MetatableOf(value)?[name] ?? LuaValue.Nil;

    public static LuaValue CallMetamethodOf(LuaValue value, int operand) =>
        MetamethodOf(value, CallKey) is { Type: LuaType.Function } method ? method : throw WrongType("call", value, operand);

    /// <summary><c>target[key]</c></summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static LuaValue Index(LuaValue target, LuaValue key, int operand = Unnamed) =>
        target.AsTable is { } table && table[key] is var value && (!value.IsNil || table.Metatable is null)
            ? value
            : IndexWithMetatable(target, key, operand);

    /// <summary><c>target[key] = value</c></summary>
    public static void Assign(LuaValue target, LuaValue key, LuaValue value, int operand)
    {
        for (int i = 0; i < MaxMetatableChain; i++, operand = Unnamed)
        {
            LuaTable table = target.AsTable ?? throw WrongType("index", target, operand);
            if (table.IsReadOnly)
                throw ScriptError.ReadOnly(level: 0);
            if (table.IsLibraryState)
                Sandbox.Current.Run.Library.OnAssigning(table, key);
            ref LuaValue slot = ref table.SlotOf(key);
            if (!slot.IsNil || table.Metatable?[NewIndexKey] is not { IsNil: false } handler)
            {
                slot = value;
                return;
            }

            if (handler.Reference is LuaFunction)
            {
                Interpreter.Call(handler, target, key, value);
                return;
            }

            target = handler;
        }

        throw ScriptError.At("loop in settable", level: 0);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static double Calculate(Operation operation, double left, double right) => operation switch
    {
        Operation.Add => left + right,
        Operation.Subtract => left - right,
        Operation.Multiply => left * right,
        Operation.Divide => left / right,
        Operation.Modulo => left - (Math.Floor(left / right) * right),
        Operation.Power => Math.Pow(left, right),
        _ => -left,
    };

    /// <summary>Runs an arithmetic instruction whose operands are not both numbers.</summary>
    public static LuaValue Calculate(in Instruction instruction, LuaValue left, LuaValue right)
    {
        double? first = LuaValues.TryNumber(left);
        if (first is not null && LuaValues.TryNumber(right) is { } second)
            return Calculate(instruction.Operation, first.Value, second);
        return MetamethodOfEither(left, right, ArithmeticKeys[instruction.Operation - Operation.Add]) is { IsNil: false } method
            ? Interpreter.Call(method, left, right)
            : throw WrongType("perform arithmetic on", first is null ? left : right, first is null ? instruction.B : instruction.C);
    }

    public static int Length(LuaValue value, int operand) =>
        value.AsTable?.Length ?? value.AsString?.Length ?? throw WrongType("get length of", value, operand);

    /// <summary>Joins values from right to left. They are in consecutive registers, which a metamethod cannot change.</summary>
    public static LuaValue Concatenate(ReadOnlySpan<LuaValue> values, int firstOperand)
    {
        LuaValue right = values[^1];
        for (int end = values.Length - 1; end > 0;)
        {
            int start = end;
            while (IsText(right) && start > 0 && IsText(values[start - 1]))
                start--;
            if (start < end)
            {
                right = Join(values[start..end], right);
                end = start;
                continue;
            }

            LuaValue left = values[--end];
            right = MetamethodOfEither(left, right, ConcatKey) is { IsNil: false } method
                ? Interpreter.Call(method, left, right)
                : throw WrongType("concatenate", IsText(left) ? right : left, firstOperand + end + (IsText(left) ? 1 : 0));
        }

        return right;

        static bool IsText(LuaValue value) => value.IsNumber || value.AsString is not null;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool AreEqual(LuaValue left, LuaValue right) =>
        left.Is(right) || (left.AsTable?.Metatable is not null && right.AsTable is not null && Compare(left, right, EqualKey) == true);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsLess(LuaValue left, LuaValue right, bool orEqual = false) => left.IsNumber && right.IsNumber
        ? orEqual ? left.Number <= right.Number : left.Number < right.Number
        : IsLessByType(left, right, orEqual);

    private static LuaValue IndexWithMetatable(LuaValue target, LuaValue key, int operand)
    {
        for (int i = 0; i < MaxMetatableChain; i++, operand = Unnamed)
        {
            if (target.AsTable is { } table && table[key] is var value && (!value.IsNil || table.Metatable is null))
                return value;
            LuaValue handler = MetamethodOf(target, IndexKey);
            if (handler.IsNil)
                return target.AsTable is not null ? LuaValue.Nil : throw WrongType("index", target, operand);
            if (handler.Reference is LuaFunction)
                return Interpreter.Call(handler, target, key);
            target = handler;
        }

        throw ScriptError.At("loop in gettable", level: 0);
    }

    private static bool IsLessByType(LuaValue left, LuaValue right, bool orEqual)
    {
        if (left.AsString is { } first && right.AsString is { } second)
        {
            ScriptBudget.SpendOnText(first.Length);
            return string.CompareOrdinal(first, second) < (orEqual ? 1 : 0);
        }

        (string leftType, string rightType) = (LuaValues.TypeOf(left), LuaValues.TypeOf(right));
        if (leftType != rightType)
            throw ScriptError.At($"attempt to compare {leftType} with {rightType}", level: 0);
        return (orEqual ? Compare(left, right, LessOrEqualKey) ?? !Compare(right, left, LessKey) : Compare(left, right, LessKey))
            ?? throw ScriptError.At($"attempt to compare two {leftType} values", level: 0);
    }

    /// <summary>Calls a comparison's metamethod, or returns null unless both values have the same one.</summary>
    private static bool? Compare(LuaValue left, LuaValue right, LuaValue name) =>
        MetamethodOf(left, name) is { IsNil: false } method && method.Is(MetamethodOf(right, name))
            ? Interpreter.Call(method, left, right).IsTrue
            : null;

    private static LuaValue MetamethodOfEither(LuaValue left, LuaValue right, LuaValue name) =>
        MetamethodOf(left, name) is { IsNil: false } method ? method : MetamethodOf(right, name);

    private static string Join(ReadOnlySpan<LuaValue> values, LuaValue last)
    {
        Parts few = default;
        Span<string?> parts = values.Length < Parts.Length ? ((Span<string?>)few)[..(values.Length + 1)] : new string?[values.Length + 1];
        long length = 0;
        for (int i = 0; i < parts.Length; i++)
            length += (parts[i] = LuaValues.TryText(i < values.Length ? values[i] : last))!.Length;
        Sandbox.Current.Budget.Reserve(length);
        return string.Concat(parts);
    }

    private static ScriptError WrongType(string action, LuaValue value, int operand)
    {
        Frame frame = Interpreter.Stack.Top;
        string type = $"a {LuaValues.TypeOf(value)} value";
        string? name = frame.Closure?.Prototype.OperandNames.GetValueOrDefault((frame.Current, operand));
        return ScriptError.At(name is null ? $"attempt to {action} {type}" : $"attempt to {action} {name} ({type})", level: 0);
    }

    private static LuaValue Key(LuaValue name) => name.WithHash();

    [InlineArray(Length)]
    private struct Parts
    {
        public const int Length = 8;

        private string? _first;
    }
}
