using System.Runtime.CompilerServices;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Calls functions and executes their instructions.</summary>
/// <remarks>
/// Not thread-safe. A call from Lua to Lua only pushes a frame. Calls from C#, such as those of metamethods, nest on the thread's stack,
/// and are limited. Each call and each backward jump is charged for the instructions that can follow it, so no loop escapes the budget.
/// </remarks>
internal sealed partial class Interpreter(LuaTable globals, ScriptBudget budget)
{
    private const int MaxNestedCalls = 200;
    private const int Entered = -1;
    private const int Yielded = -2;

    private int _nesting;

    /// <summary>The stack of the running coroutine, or else that of the script.</summary>
    public CallStack Stack { get; private set; } = new();

    /// <summary>The global variables of all running code.</summary>
    public LuaTable Globals { get; set; } = globals;

    /// <summary>Calls a function and returns its first result.</summary>
    public LuaValue Call(LuaValue function, params ReadOnlySpan<LuaValue> arguments)
    {
        int slot = Stack.Top.End;
        Stack.Reserve(slot + 1 + arguments.Length);
        Stack.Values[slot] = function;
        arguments.CopyTo(Stack.Values.AsSpan(slot + 1));
        return CallAt(slot, arguments.Length) > 0 ? Stack.Values[slot] : default;
    }

    /// <summary>Calls the function at a position with the values after it, replaces them with its results, and returns their number.</summary>
    /// <returns>The number of results, or null if the function raised <paramref name="error"/>.</returns>
    public int? TryCallAt(int slot, int arguments, out LuaValue error)
    {
        (int depth, int nesting) = (Stack.Depth, _nesting);
        error = default;
        try
        {
            return CallAt(slot, arguments);
        }
        catch (ScriptError caught)
        {
            error = caught.Value;
        }

        Stack.Unwind(depth, slot);
        _nesting = nesting;
        budget.Check();
        return null;
    }

    /// <summary>Prepares for the next script, however the last one ended.</summary>
    public void Reset()
    {
        Stack.Clear();
        _nesting = 0;
    }

    private void Nest()
    {
        if (++_nesting > MaxNestedCalls || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw Stack.Overflow();
    }

    private int CallAt(int slot, int arguments)
    {
        Nest();
        int results = Enter(slot, arguments);
        if (results == Entered)
            results = Execute();
        _nesting--;
        return results;
    }

    /// <summary>Pushes the frame of a Lua function, or runs a library function and returns the number of its results.</summary>
    private int Enter(int slot, int arguments, bool ignoresResults = false)
    {
        CallStack stack = Stack;
        object? function = stack.Values[slot].Reference;
        if (function is Closure closure)
        {
            Enter(closure, slot, arguments);
            return Entered;
        }

        if (function is not NativeFunction native)
            return Enter(slot, InsertCallMetamethod(slot, arguments));
        budget.Spend(4 + arguments);
        stack.Push(closure: null, slot, slot + 1, slot + 1 + arguments);
        int results = native.Body(new LuaArguments(stack, slot + 1, arguments, native.Name) { AreResultsIgnored = ignoresResults });
        stack.Pop();
        return results;
    }

    private void Enter(Closure closure, int slot, int arguments)
    {
        Prototype function = closure.Prototype;
        budget.Spend(function.Code.Length + arguments);
        int named = Math.Min(arguments, function.Parameters), first = slot + 1 + (function.HasVarargs ? arguments : 0);
        Stack.Push(closure, slot, first, first + function.Registers).Varargs = arguments - named;
        Span<LuaValue> values = Stack.Values;
        if (named < function.Parameters)
            values.Slice(first + named, function.Parameters - named).Clear();
        if (!function.HasVarargs)
            return;
        LuaValues.Copy(values.Slice(slot + 1, named), values[first..]);
        values[first + function.Parameters] = function.UsesArgTable ? ArgTable(values[(slot + 1 + named)..first]) : LuaValue.Nil;
    }

    private static LuaTable ArgTable(ReadOnlySpan<LuaValue> values)
    {
        LuaTable table = new(values.Length, fields: 1) { ["n"] = values.Length };
        table.SetElements(0, values);
        return table;
    }

    /// <summary>Makes a value that is not a function the first argument of its <c>__call</c>, and returns the number of arguments.</summary>
    private int InsertCallMetamethod(int slot, int arguments)
    {
        LuaValue method = LuaOperators.CallMetamethodOf(Stack.Values[slot], slot - Stack.Top.Base);
        Stack.Reserve(slot + arguments + 2);
        Array.Copy(Stack.Values, slot, Stack.Values, slot + 1, arguments + 1);
        Stack.Values[slot] = method;
        return arguments + 1;
    }

    /// <summary>Runs the function of the top frame until it returns, and returns the number of its results or <see cref="Yielded"/>.</summary>
    /// <param name="received">If the stack is that of a coroutine that has yielded, the number of results of that call.</param>
    private int Execute(int? received = null)
    {
        CallStack stack = Stack;
        int depth = stack.Depth, next = 0, count = 0, resultsEnd = 0;
        Frame frame = stack.Top;
        Instruction[] code = frame.Closure!.Prototype.Code;
        LuaValue[] constants = frame.Closure.Prototype.Constants;
        Span<LuaValue> registers = stack.Values.AsSpan(frame.Base);
        if (received is { } results)
        {
            Instruction call = code[frame.Current];
            depth = 1;
            next = frame.Current + 1;
            resultsEnd = call.A + results;
            if (results < call.C)
                registers[resultsEnd..(call.A + call.C)].Clear();
        }

        while (true)
        {
            frame.Current = next;
            ref readonly Instruction instruction = ref code[next++];
            (int a, int b, int c) = (instruction.A, instruction.B, instruction.C);
            LuaValue left, right, result;

            // A case that can run other code ends with "break", which stores its result in the stack as it is afterward.
            switch (instruction.Operation)
            {
                case Operation.Move:
                    registers[a] = Read(registers, constants, b);
                    continue;
                case Operation.LoadNil:
                    registers.Slice(a, b).Clear();
                    continue;
                case Operation.GetUpvalue:
                    registers[a] = frame.Closure!.Upvalues[b].Value;
                    continue;
                case Operation.SetUpvalue:
                    Upvalue variable = frame.Closure!.Upvalues[a];
                    if (variable.IsLibraryState)
                        Sandbox.Current.Run.Library.OnAssigning(variable);
                    variable.Value = Read(registers, constants, b);
                    continue;
                case Operation.GetGlobal:
                    result = LuaOperators.Index(Globals, constants[~b]);
                    break;
                case Operation.SetGlobal:
                    throw ScriptError.ReadOnly(level: 0);
                case Operation.GetIndex:
                    result = LuaOperators.Index(Read(registers, constants, b), Read(registers, constants, c), b);
                    break;
                case Operation.SetIndex:
                    LuaOperators.Assign(Read(registers, constants, a), Read(registers, constants, b), Read(registers, constants, c), a);
                    registers = stack.Values.AsSpan(frame.Base);
                    continue;
                case Operation.NoteCounter:
                    NoteCounter(frame, code[next], registers, constants);
                    continue;
                case Operation.GetMethod:
                    registers[a + 1] = Read(registers, constants, b);
                    result = LuaOperators.Index(registers[a + 1], constants[~c], b);
                    break;
                case Operation.NewTable:
                    registers[a] = new LuaTable(b, c);
                    continue;
                case Operation.SetElements:
                    registers[a].AsTable!.SetElements(c, registers.Slice(a + 1, b == Instruction.All ? resultsEnd - a - 1 : b));
                    continue;
                case Operation.Add or Operation.Subtract or Operation.Multiply or Operation.Divide or Operation.Modulo or Operation.Power
                    or Operation.Negate:
                    left = Read(registers, constants, b);
                    right = Read(registers, constants, c);
                    if (left.IsNumber && right.IsNumber)
                    {
                        registers[a] = LuaOperators.Calculate(instruction.Operation, left.Number, right.Number);
                        continue;
                    }

                    result = LuaOperators.Calculate(instruction, left, right);
                    break;
                case Operation.Not:
                    registers[a] = !Read(registers, constants, b).IsTrue;
                    continue;
                case Operation.Length:
                    registers[a] = LuaOperators.Length(Read(registers, constants, b), b);
                    continue;
                case Operation.Concatenate:
                    result = LuaOperators.Concatenate(registers[b..(c + 1)], b);
                    break;
                case Operation.Equal or Operation.NotEqual:
                    result = LuaOperators.AreEqual(Read(registers, constants, b), Read(registers, constants, c))
                        == (instruction.Operation == Operation.Equal);
                    break;
                case Operation.Less or Operation.LessOrEqual:
                    result = LuaOperators.IsLess(
                        Read(registers, constants, b), Read(registers, constants, c), orEqual: instruction.Operation == Operation.LessOrEqual);
                    break;
                case Operation.JumpIf or Operation.JumpUnless:
                    if (Read(registers, constants, b).IsTrue == (instruction.Operation == Operation.JumpIf))
                        next = Jump(next, c);
                    continue;
                case Operation.StartCount:
                    StartCount(registers[a..]);
                    next = c;
                    continue;
                case Operation.Count:
                    (double step, double limit) = (registers[a + 2].Number, registers[a + 1].Number);
                    double counter = registers[a].Number + step;
                    if (step > 0 ? counter <= limit : counter >= limit)
                    {
                        registers[a] = registers[a + 3] = counter;
                        next = Jump(next, c);
                    }

                    continue;
                case Operation.Iterate:
                    next = Iterate(frame.Base + a, variables: b) ? Jump(next, c) : next;
                    registers = stack.Values.AsSpan(frame.Base);
                    continue;
                case Operation.Close:
                    stack.Close(frame.Base + a);
                    continue;
                case Operation.NewClosure:
                    registers[a] = NewClosure(frame, b);
                    continue;
                case Operation.Varargs:
                    count = c == Instruction.All ? frame.Varargs : Math.Min(c, frame.Varargs);
                    budget.Spend(count);
                    stack.Reserve(frame.Base + a + count);
                    Array.Copy(stack.Values, frame.Base - frame.Varargs, stack.Values, frame.Base + a, count);
                    goto Received;
                case Operation.Call or Operation.TailCall:
                    count = b == Instruction.All ? resultsEnd - a - 1 : b;
                    count = instruction.Operation == Operation.Call
                        ? Enter(frame.Base + a, count, ignoresResults: c == 0)
                        : Replace(frame, frame.Base + a, count);
                    if (count >= 0)
                        goto Received;
                    if (count == Yielded)
                        return Yielded;
                    (frame, next) = (stack.Top, 0);
                    (code, constants) = (frame.Closure!.Prototype.Code, frame.Closure.Prototype.Constants);
                    registers = stack.Values.AsSpan(frame.Base);
                    continue;
                default:
                    count = b == Instruction.All ? resultsEnd - a : b;
                    budget.Spend(count);
                    stack.Close(frame.Base);
                    LuaValues.Copy(registers.Slice(a, count), stack.Values.AsSpan(frame.Slot));
                    stack.Pop();
                    if (stack.Depth < depth)
                        return count;
                    frame = stack.Top;
                    (code, constants, next) = (frame.Closure!.Prototype.Code, frame.Closure.Prototype.Constants, frame.Current + 1);
                    (a, c) = (code[frame.Current].A, code[frame.Current].C);
                    goto Received;
            }

            registers = stack.Values.AsSpan(frame.Base);
            registers[a] = result;
            continue;

        Received:
            registers = stack.Values.AsSpan(frame.Base);
            resultsEnd = a + count;
            if (count < c)
                registers[resultsEnd..(a + c)].Clear();
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static LuaValue Read(ReadOnlySpan<LuaValue> registers, LuaValue[] constants, int operand) =>
        operand >= 0 ? registers[operand] : constants[~operand];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Jump(int from, int to)
    {
        if (to < from)
            budget.Spend(from - to);
        return to;
    }

    /// <summary>Starts a tail call. A library function keeps its caller's frame, so that its errors have a line.</summary>
    private int Replace(Frame frame, int slot, int arguments)
    {
        if (Stack.Values[slot].Reference is not LuaFunction)
            arguments = InsertCallMetamethod(slot, arguments);
        if (Stack.Values[slot].Reference is not Closure closure)
            return Enter(slot, arguments);
        (int target, long replaced) = (frame.Slot, frame.TailCalls + 1);
        Stack.Close(frame.Base);
        LuaValues.Copy(Stack.Values.AsSpan(slot, arguments + 1), Stack.Values.AsSpan(target));
        Stack.Pop();
        Enter(closure, target, arguments);
        Stack.Top.TailCalls = replaced;
        return Entered;
    }

    private static void NoteCounter(Frame frame, Instruction assignment, ReadOnlySpan<LuaValue> registers, LuaValue[] constants)
    {
        if (assignment.Operation == Operation.SetUpvalue)
        {
            if (frame.Closure!.Upvalues[assignment.A] is { IsLibraryState: true } variable)
                Sandbox.Current.Run.Library.OnCounting(variable);
        }
        else if (Read(registers, constants, assignment.A).AsTable is { IsLibraryState: true } table)
        {
            Sandbox.Current.Run.Library.OnCounting(table, Read(registers, constants, assignment.B));
        }
    }

    private static void StartCount(Span<LuaValue> loop)
    {
        (double start, double limit, double step) = (Number(loop[0], "initial value"), Number(loop[1], "limit"), Number(loop[2], "step"));
        (loop[0], loop[1], loop[2]) = (start - step, limit, step);

        static double Number(LuaValue value, string role) =>
            LuaValues.TryNumber(value) ?? throw ScriptError.At($"'for' {role} must be a number", level: 0);
    }

    /// <summary>The iterator, its state and its control value are at <paramref name="slot"/>, and the loop's variables follow.</summary>
    private bool Iterate(int slot, int variables)
    {
        int first = slot + 3;
        LuaValues.Copy(Stack.Values.AsSpan(slot, 3), Stack.Values.AsSpan(first));
        int results = Stack.Values[first].Reference is NativeFunction ? Enter(first, arguments: 2) : CallAt(first, arguments: 2);
        if (results == Yielded)
            throw YieldAcrossBoundary();
        if (results < variables)
            Array.Clear(Stack.Values, first + results, variables - results);
        return !(Stack.Values[slot + 2] = Stack.Values[first]).IsNil;
    }

    private Closure NewClosure(Frame frame, int index)
    {
        Prototype function = frame.Closure!.Prototype.Functions[index];
        budget.Spend(function.Captures.Length);
        Upvalue[] upvalues = function.Captures.Length == 0 ? [] : new Upvalue[function.Captures.Length];
        for (int i = 0; i < upvalues.Length; i++)
            upvalues[i] = function.Captures[i] is >= 0 and int register ? Stack.Capture(frame.Base + register) : frame.Closure.Upvalues[~function.Captures[i]];
        return new Closure(function, upvalues);
    }
}
