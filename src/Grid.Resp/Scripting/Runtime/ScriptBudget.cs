using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Node.Settings;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>Enforces a script's limits on time and memory. The script cannot catch the errors.</summary>
/// <remarks>
/// All work is reported in steps, and the limits are checked after a fixed number of them. A pause of the process must not fail a short
/// script, so the longest interval between two checks does not count. Memory is what the thread allocates, including garbage.
/// The memory that the script holds also counts toward the <see cref="CallMemoryPool"/> of all calls.
/// </remarks>
internal sealed class ScriptBudget
{
    /// <summary>The time for the code of a library, which runs again before each call of its functions.</summary>
    public const int MaxRegistrationMs = 500;

    private const int StepsPerCheck = 4096;
    private const int BytesPerStep = 32;
    private const int LongText = 256;

    /// <summary>The least work that a void evaluation may do between two misses.</summary>
    private const int MinStepsOnGuess = 64 * StepsPerCheck;

    private CommandContext? _context;
    private int _maxMs;
    private long _maxBytes;
    private TimeProvider? _time;
    private long _allocatedBefore;
    private long _startedAt;
    private TimeSpan _longestInterval;
    private long _steps;
    private long _validSteps;
    private long _stepsSinceMiss;
    private long _misses;
    private double? _registrationEndMs;

    /// <summary>The time since the start, as of the last check.</summary>
    public TimeSpan Elapsed { get; private set; }

    /// <summary>The memory that the script has allocated, including garbage.</summary>
    public long AllocatedBytes => GC.GetAllocatedBytesForCurrentThread() - _allocatedBefore;

    /// <summary>The work after which the evaluation ends without a result. Only a scout has such a limit.</summary>
    public long RemainingSteps { get; set; }

    private double RunningMs => (Elapsed - _longestInterval).TotalMilliseconds;

    /// <summary>Accounts for reading a string, if a script is running.</summary>
    public static void SpendOnText(int length)
    {
        if (length >= LongText && Sandbox.IsRunning)
            Sandbox.Current.Budget.Spend(length / BytesPerStep);
    }

    public void Start(CommandContext context, IRespSettings limits, TimeProvider time)
    {
        (_context, _maxMs, _maxBytes, _registrationEndMs) = (context, limits.MaxScriptMs, limits.MaxScriptBytes, null);
        (_time, _steps, Elapsed, _longestInterval) = (time, 0, TimeSpan.Zero, TimeSpan.Zero);
        RemainingSteps = long.MaxValue;
        _validSteps = 0;
        _misses = 0;
        (_allocatedBefore, _startedAt) = (GC.GetAllocatedBytesForCurrentThread(), time.GetTimestamp());
    }

    /// <summary>Limits the time until <see cref="EndRegistration"/> to <see cref="MaxRegistrationMs"/>.</summary>
    public void StartRegistration() => _registrationEndMs = RunningMs + MaxRegistrationMs;

    public void EndRegistration() => _registrationEndMs = null;

    public void Stop() => _context = null;

    /// <summary>Accounts for work. A step is about one instruction.</summary>
    public void Spend(long steps = 1)
    {
        if ((_steps += steps) >= StepsPerCheck)
            Check();
    }

    /// <summary>Accounts for a string before it is created.</summary>
    public void Reserve(long characters) => Allocate(characters * sizeof(char));

    /// <summary>Accounts for memory before it is allocated.</summary>
    public void Allocate(long bytes)
    {
        if ((_steps += 1 + (bytes / BytesPerStep)) >= StepsPerCheck)
            Check(bytes);
    }

    /// <exception cref="CommandException">A limit is exceeded, or would be by the given allocation, or the script must yield.</exception>
    public void Check(long plannedBytes = 0)
    {
        TimeSpan elapsed = _time!.GetElapsedTime(_startedAt);
        if (elapsed - Elapsed > _longestInterval)
            _longestInterval = elapsed - Elapsed;
        if ((RemainingSteps -= _steps) < 0 || SpinsOnGuess())
            throw CommandException.NotFetched();
        (Elapsed, _steps) = (elapsed, 0);
        if (AllocatedBytes + plannedBytes > _maxBytes)
            throw Exceeded($"allocate at most {_maxBytes >> 20} MiB", nameof(IRespSettings.MaxScriptBytes));
        if (RunningMs > _registrationEndMs)
            throw new CommandException($"ERR FUNCTION LOAD timeout: a library must register its functions within {MaxRegistrationMs} ms");
        if (RunningMs > _maxMs)
            throw Exceeded($"run for at most {_maxMs} ms", nameof(IRespSettings.MaxScriptMs));
        _context!.YieldIfNeeded();
        CallMemory.Check(plannedBytes);
    }

    /// <summary>A guess can make a loop endless that runs no command. The limit keeps the cost below that of another evaluation.</summary>
    private bool SpinsOnGuess()
    {
        long misses = _context!.Transaction.MissCount;
        if (misses == 0)
        {
            _validSteps += _steps;
            return false;
        }

        _stepsSinceMiss = misses == _misses ? _stepsSinceMiss + _steps : 0;
        _misses = misses;
        return _stepsSinceMiss > Math.Max(MinStepsOnGuess, _validSteps);
    }

    private static CommandException Exceeded(string limit, string setting) =>
        CommandException.Limit($"a script can {limit}; nothing was written. Split its work, or raise Grid:{setting}");
}
