namespace Grid.Commands.Transactions;

/// <summary>Decides when an <see cref="IScout"/> takes the place of a call's evaluations, and for how many rounds.</summary>
/// <remarks>
/// An evaluation can find many keys at once, but repeats all earlier commands. A scout repeats nothing, but needs a round for each miss. It
/// starts after several slow evaluations. If the next evaluation confirms its path, the next scout gets four times as many rounds, so the
/// total work is linear. Progress is the number of commands up to the first miss. Not thread-safe.
/// </remarks>
internal sealed class ScoutSchedule
{
    private const int SlowEvaluationsBeforeScout = 8;
    private const int SlowEvaluationsBetweenScouts = 2;
    private const int InitialRounds = 16;
    private const int MaxRounds = 1 << 24;

    /// <summary>The most commands that an evaluation may repeat for each new one. A round trip costs about as much.</summary>
    private const int MaxRepeatsPerCommand = 256;

    private IScout? _scout;
    private int _evaluationsUntilScout = SlowEvaluationsBeforeScout;
    private int _allowedRounds = InitialRounds;
    private int _progress;

    /// <summary>The rounds of the last scout, or 0 if an evaluation has followed it.</summary>
    private int _scoutRounds;
    private long _scoutProgress;

    /// <summary>Whether the running evaluation is a step of a scout.</summary>
    public bool IsScouting { get; private set; }

    /// <summary>Whether the running evaluation is to call <see cref="TryAdvance"/> with a new scout.</summary>
    public bool WantsScout => _evaluationsUntilScout == 0;

    /// <summary>Whether guesses have failed to speed up the recent evaluations.</summary>
    public bool IsSlow => _evaluationsUntilScout <= SlowEvaluationsBetweenScouts;

    public void BeginEvaluation() => IsScouting = false;

    /// <summary>Returns the waiting scout if it has a round left. Otherwise it is abandoned.</summary>
    public IScout? FindScout()
    {
        if (_scoutRounds >= _allowedRounds)
            AbandonScout();
        return _scout;
    }

    public void AbandonScout()
    {
        _scout?.Abandon();
        _scout = null;
    }

    /// <summary>Runs a step of a scout, which makes the evaluation void.</summary>
    /// <returns>Whether the scout waits for a fetch.</returns>
    public bool TryAdvance(IScout scout)
    {
        IsScouting = true;
        _scout = scout;
        bool isWaiting = false;
        try
        {
            return isWaiting = scout.TryAdvance();
        }
        finally
        {
            if (!isWaiting)
                AbandonScout();
        }
    }

    /// <summary>Reports an evaluation that has not yielded its thread.</summary>
    public void EndEvaluation(int progress)
    {
        if (IsScouting)
        {
            // The first step repeats the last evaluation, and each later one repeats the command that has missed.
            _scoutProgress += _scoutRounds++ == 0 ? 0 : Math.Max(0, progress - 1);
            _evaluationsUntilScout = SlowEvaluationsBetweenScouts;
            return;
        }

        long gain = Math.Max(1, progress - _progress);
        _progress = progress;
        if (_scoutRounds > 0)
            JudgeScout(gain);
        else if (!WantsScout && progress > gain * Math.Min(4 * gain, MaxRepeatsPerCommand))
            _evaluationsUntilScout--;
        else
            _evaluationsUntilScout = SlowEvaluationsBeforeScout;
    }

    private void JudgeScout(long gain)
    {
        bool wasUseful = _scoutProgress > 0 && 2 * gain >= _scoutProgress;
        _allowedRounds = wasUseful ? Math.Clamp(4 * _scoutRounds, InitialRounds, MaxRounds) : InitialRounds;
        _evaluationsUntilScout = wasUseful ? SlowEvaluationsBetweenScouts : SlowEvaluationsBeforeScout;
        _scoutRounds = 0;
        _scoutProgress = 0;
    }
}
