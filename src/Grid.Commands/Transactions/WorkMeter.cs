using Grid.Formats.Commands;

namespace Grid.Commands.Transactions;

/// <summary>Counts the steps of a call against its limit, and reports its progress.</summary>
/// <remarks>A mutable struct, which saves each call a cache miss. Do not copy it.</remarks>
internal struct WorkMeter()
{
    private const int StepsPerProgress = 4096;

    /// <summary>The steps of <see cref="Glob"/> that count as one of <see cref="Spend"/>.</summary>
    private const int GlobStepsPerStep = 4;

    private long _stepsUntilProgress = StepsPerProgress;

    /// <summary>The steps that the running call has spent.</summary>
    public long Steps { get; private set; }

    /// <summary>Is notified of the work of the running call.</summary>
    public IWorkObserver? Observer { get; set; }

    public void Begin() => Steps = 0;

    /// <exception cref="CommandException">The call has exceeded <paramref name="maxSteps"/>, or must end.</exception>
    public void Spend(long steps, long maxSteps)
    {
        if (steps > maxSteps - Steps)
            throw CommandException.Limit($"a call can take at most {maxSteps} steps; use smaller inputs, or raise Grid:MaxCallSteps");
        Steps += steps;
        Note(steps);
    }

    /// <summary>Matches a pattern, and counts the work.</summary>
    /// <exception cref="CommandException">The call must end.</exception>
    public bool IsMatch(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> text, long maxSteps)
    {
        bool isMatch = Glob.IsMatch(pattern, text, (maxSteps - Steps) * GlobStepsPerStep, out long steps);

        // The work is done, so it counts even if it exceeds the limit. A fetch goes on to its next page after the error.
        Steps += steps / GlobStepsPerStep;
        Spend(1, maxSteps);
        Note(steps / GlobStepsPerStep);
        return isMatch;
    }

    /// <summary>Reports work to the <see cref="Observer"/> without counting it toward a limit. The count continues across calls.</summary>
    /// <exception cref="CommandException">The call must end.</exception>
    public void Note(long steps)
    {
        if ((_stepsUntilProgress -= steps) > 0)
            return;
        _stepsUntilProgress = StepsPerProgress;
        Observer?.OnProgress(steps);
    }

    /// <summary>Makes the next <see cref="Note"/> notify the observer.</summary>
    public void RequestProgress() => _stepsUntilProgress = 0;

    /// <summary>Makes the observer ignore the work of earlier calls, unless one has called <see cref="RequestProgress"/>.</summary>
    public void Forget()
    {
        if (_stepsUntilProgress > 0)
            _stepsUntilProgress = StepsPerProgress;
    }
}
