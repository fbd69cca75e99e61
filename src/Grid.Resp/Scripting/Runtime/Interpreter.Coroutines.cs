namespace Grid.Resp.Scripting.Runtime;

/// <content>Switches between the stacks of coroutines.</content>
internal sealed partial class Interpreter
{
    /// <summary>The running coroutine, or null.</summary>
    public Coroutine? Running { get; private set; }

    /// <summary>Whether a coroutine is running, and no call from C# is in the way of <see cref="Yield"/>.</summary>
    public bool CanYield => Running?.Nesting == _nesting;

    /// <summary>Runs a suspended coroutine until it yields, returns or fails.</summary>
    /// <param name="coroutine">The coroutine.</param>
    /// <param name="arguments">The arguments of its function, or the results of the call that has yielded.</param>
    /// <param name="values">Its values or its error. They are valid until it is resumed again.</param>
    /// <returns>False if it has failed.</returns>
    public bool TryResume(Coroutine coroutine, ReadOnlySpan<LuaValue> arguments, out ReadOnlySpan<LuaValue> values)
    {
        Coroutine? resumer = Running;
        CallStack resumerStack = Stack;
        int nesting = _nesting;
        resumer?.Status = CoroutineStatus.Normal;
        coroutine.Status = CoroutineStatus.Running;
        Running = coroutine;
        Stack = coroutine.Stack;
        try
        {
            int count = Resume(coroutine, arguments);
            coroutine.Status = count == Yielded ? CoroutineStatus.Suspended : CoroutineStatus.Dead;
            values = count == Yielded ? Stack.Values.AsSpan(coroutine.YieldSlot + 1, coroutine.YieldedValues) : Stack.Values.AsSpan(0, count);
            budget.Spend(arguments.Length + values.Length);
            return true;
        }
        catch (ScriptError caught)
        {
            coroutine.Status = CoroutineStatus.Dead;
            values = new[] { caught.Value };
        }
        finally
        {
            resumer?.Status = CoroutineStatus.Running;
            Running = resumer;
            Stack = resumerStack;
            _nesting = nesting;
        }

        budget.Check();
        return false;
    }

    /// <summary>Suspends the running coroutine. The calling library function must return the result.</summary>
    public int Yield(LuaArguments values)
    {
        Coroutine coroutine = CanYield ? Running! : throw YieldAcrossBoundary();
        coroutine.YieldSlot = values.Start - 1;
        coroutine.YieldedValues = values.Count;
        return Yielded;
    }

    private static ScriptError YieldAcrossBoundary() => ScriptError.Of("attempt to yield across metamethod/C-call boundary");

    private int Resume(Coroutine coroutine, ReadOnlySpan<LuaValue> arguments)
    {
        Nest();
        coroutine.Nesting = _nesting;
        bool hasStarted = Stack.Depth > 0;
        int first = hasStarted ? coroutine.YieldSlot : 1;
        Stack.Reserve(first + arguments.Length);
        arguments.CopyTo(Stack.Values.AsSpan(first));
        if (hasStarted)
            return Execute(received: arguments.Length);
        Enter(coroutine.Body, slot: 0, arguments.Length);
        return Execute();
    }
}
