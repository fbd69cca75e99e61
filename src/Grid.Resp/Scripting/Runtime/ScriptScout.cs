using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Node.Settings;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Runs a script in a coroutine that yields at each miss, and repeats only that command after the fetch.</summary>
/// <remarks>A miss in an iterator, a metamethod or a coroutine of the script ends the scout. Not thread-safe.</remarks>
/// <param name="sandbox">A sandbox that no other script uses.</param>
/// <param name="run">The state of the script.</param>
/// <param name="body">The script.</param>
/// <param name="arguments">Its arguments.</param>
/// <param name="limits">The limits of scripts.</param>
/// <param name="time">The clock for the time limit.</param>
internal sealed class ScriptScout(
    Sandbox sandbox, ScriptCall run, Closure body, LuaValue[] arguments, IRespSettings limits, TimeProvider time) : IScout
{
    /// <summary>The limit on a resumed step. The script no longer sees its earlier writes, so it may loop without end.</summary>
    private const long MaxResumedSteps = 1 << 22;

    private readonly Coroutine _coroutine = new(body);

    /// <summary>The function that has missed, followed by its arguments. It is null before the first step.</summary>
    private LuaValue[]? _missed;
    private bool _hasMissed;
    private long _allocatedBytes;

    public bool TryAdvance()
    {
        CommandContext context = run.Context;
        sandbox.Begin(run, limits, time);
        if (_missed is not null)
            sandbox.Budget.RemainingSteps = MaxResumedSteps;
        try
        {
            context.BeginUserCode();
            Advance();
            _allocatedBytes += sandbox.Budget.AllocatedBytes;

            // No limit covers the script's variables while the call waits.
            bool hasRoom = _allocatedBytes <= limits.MaxScriptBytes && context.Transaction.Remote!.Memory.HasRoomFor(_allocatedBytes);
            return _hasMissed && _coroutine.Status == CoroutineStatus.Suspended && hasRoom;
        }
        catch (ScriptError)
        {
            return false;
        }
        finally
        {
            sandbox.Suspend();
            context.EndUserCode();
        }
    }

    /// <summary>Suspends the script in a library function whose command has missed. The function must return the result.</summary>
    /// <exception cref="CommandException">The script can't be suspended here.</exception>
    public int Suspend(LuaArguments call)
    {
        Interpreter interpreter = sandbox.Interpreter;
        _hasMissed = true;
        if (interpreter.Running is null)
            return call.Return();
        if (interpreter.Running != _coroutine || !interpreter.CanYield)
            throw CommandException.NotFetched();
        _missed = [interpreter.Stack.Values[call.Start - 1], .. call.All];
        return interpreter.Yield(call);
    }

    private void Advance()
    {
        Interpreter interpreter = sandbox.Interpreter;
        _hasMissed = false;
        if (_missed is null)
        {
            interpreter.TryResume(_coroutine, arguments, out _);
            return;
        }

        LuaValue reply = interpreter.Call(_missed[0], _missed.AsSpan(1));
        if (!_hasMissed)
            interpreter.TryResume(_coroutine, [reply], out _);
    }
}
