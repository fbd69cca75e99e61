using Grid.Formats.Operations;

namespace Grid.Histories;

/// <summary>
/// Tracks indeterminate operations. Each can take effect at any time after its call, but it matters only immediately before an operation
/// that observed a state that nothing else explains. The search therefore works backward from the required state and tries only chains of
/// operations that can produce it.
/// </summary>
internal sealed class UncertainSteps(Register register, Values values, Budget budget, Func<Configuration, bool> isDead)
{
    /// <summary>
    /// Different increments require every subset sum. Above this limit, all states count as required, which is slower but complete.
    /// </summary>
    private const int NeedsMax = 1000;

    private readonly List<Kind> _kinds = [];
    private readonly Dictionary<(int Own, HistoryOperation? Asked), int> _kindOf = [];
    private readonly Dictionary<int, List<int>> _setsOf = [];
    private readonly List<int> _others = [];
    private readonly List<int> _all = [];
    private readonly Reach _reach = new(values);
    private readonly HashSet<Need> _needs = [];
    private readonly HashSet<int> _needed = [];
    private bool _needsNone;
    private readonly HashSet<int> _useful = [];
    private readonly Frontier _reached = new();
    private int _count;

    /// <summary>Registers the call of an indeterminate operation.</summary>
    public void Begin(RegisterStep step)
    {
        int number = _count++;
        _reach.Add(step);
        (int, HistoryOperation?) asked = WhatIsAsked(step, number);
        if (_kindOf.TryGetValue(asked, out int known))
        {
            _kinds[known].Numbers.Add(number);
            return;
        }

        int kind = _kinds.Count;
        _kindOf.Add(asked, kind);
        _kinds.Add(new Kind(step, [number]));
        _all.Add(kind);
        if (step.Action != HistoryAction.Set || step.Source.TimeToLiveMs > 0 || step.Carries)
            _others.Add(kind);
        else if (_setsOf.TryGetValue(step.Value, out List<int>? sets))
            sets.Add(kind);
        else
            _setsOf.Add(step.Value, [kind]);
    }

    /// <summary>
    /// Returns the configurations, reachable through indeterminate operations, that might satisfy <paramref name="step"/>.
    /// </summary>
    /// <param name="from">The starting configuration.</param>
    /// <param name="step">The step to satisfy.</param>
    /// <param name="isFine">Whether the step is also valid without an indeterminate operation.</param>
    /// <param name="due">The step whose return is being processed.</param>
    public IReadOnlyList<Configuration> Before(Configuration from, RegisterStep step, bool isFine, RegisterStep due)
    {
        bool asks = step.Carries || step.Source.KeepsExpiry || step.Condition != WriteCondition.None || step.Action is not (HistoryAction.Set or HistoryAction.Clear);
        if (_count == 0 || !asks)
            return [];
        _needs.Clear();
        _needed.Clear();
        _needsNone = false;
        _useful.Clear();
        _reached.Clear();
        FindUseful(Need.Before(step, new Need(true, true, RegisterState.Absent, 0), values), from, due);
        List<int> deeper = [];
        List<Configuration> found = [];
        bool onlyShown = isFine && from.State is { IsPresent: true, ExpiresFromMs: RegisterState.Never };
        foreach (int kind in _useful)
        {
            if (onlyShown && values.IsHidden(_kinds[kind].Step))
                continue;

            // An operation whose result is independent of the prior state needs no longer chain.
            if (TryTake(from, kind, due, found) == 0 || _kinds[kind].Step.Carries)
                deeper.Add(kind);
        }

        for (int i = 0; i < found.Count && deeper.Count > 0 && !budget.IsSpent; i++)
        {
            foreach (int kind in deeper)
                TryTake(found[i], kind, due, found);
        }

        return found;
    }

    /// <summary>Finds the operations that can produce the required state, directly or transitively.</summary>
    private void FindUseful(in Need first, Configuration from, RegisterStep due)
    {
        Queue<Need> open = new([first]);
        _needs.Add(first);
        while (open.TryDequeue(out Need need) && !budget.IsSpent)
        {
            _needsNone |= need.Missing;
            if (need.Present)
                _needed.Add(need.Value);
            if (need is { Present: true, Value: RegisterState.Absent })
            {
                Examine(_all, need, from, due, open);
                continue;
            }

            Examine(_others, need, from, due, open);
            if (need.Present && _setsOf.TryGetValue(need.Value, out List<int>? sets))
                Examine(sets, need, from, due, open);
        }
    }

    private void Examine(List<int> kinds, in Need need, Configuration from, RegisterStep due, Queue<Need> open)
    {
        Span<RegisterState> next = stackalloc RegisterState[Register.BranchesMax];
        foreach (int kind in kinds)
        {
            RegisterStep step = _kinds[kind].Step;
            if (!need.IsMetBy(step, values) || (step.Version != 0 && step.Version <= from.State.Newest) || _kinds[kind].FirstLeft(from) < 0)
                continue;
            _useful.Add(kind);
            if (!budget.Spend() || (!step.Carries && register.Apply(from.State, step, due, next) > 0))
                continue;
            Need before = Need.Before(step, need, values);
            if (!_reach.Includes(before, from.State))
                continue;
            if (_needs.Count >= NeedsMax)
                before = Need.Anything;
            if (_needs.Add(before))
                open.Enqueue(before);
        }
    }

    private int TryTake(Configuration from, int kind, RegisterStep due, List<Configuration> found)
    {
        int number = _kinds[kind].FirstLeft(from);
        if (number < 0 || !budget.Spend())
            return 0;
        Span<RegisterState> next = stackalloc RegisterState[Register.BranchesMax];
        int count = register.Apply(from.State, _kinds[kind].Step, due, next);
        foreach (RegisterState state in next[..count])
        {
            Configuration to = from.Copy();
            to.State = state;
            Configuration.Add(to.Taken, number);
            if (state != from.State && IsNeeded(state) && !isDead(to) && _reached.Add(to))
                found.Add(to);
        }

        return count;
    }

    private bool IsNeeded(in RegisterState state) => state.IsPresent
        ? _needed.Contains(RegisterState.Absent) || _needed.Contains(state.Value) || (_needsNone && state.ExpiresFromMs != RegisterState.Never)
        : _needsNone;

    /// <summary>
    /// Returns an equivalence key. Identical requests without a time to live are interchangeable, as are writes of values that no client
    /// observed.
    /// </summary>
    private (int Own, HistoryOperation? Asked) WhatIsAsked(RegisterStep step, int number) => step.Source.TimeToLiveMs > 0
        ? (number, null)
        : (-1, step.Source with { Client = 0, CallUs = 0, ReturnUs = null, Value = values.IsHidden(step) ? "" : step.Source.Value });

    /// <summary>Interchangeable operations, which are consumed in call order.</summary>
    private sealed record Kind(RegisterStep Step, List<int> Numbers)
    {
        /// <summary>Returns the number of the first unused operation, or -1 if there is none.</summary>
        public int FirstLeft(Configuration configuration)
        {
            int low = 0, high = Numbers.Count;
            while (low < high)
            {
                int middle = (low + high) / 2;
                if (Configuration.Has(configuration.Taken, Numbers[middle]))
                    low = middle + 1;
                else
                    high = middle;
            }

            return low == Numbers.Count ? -1 : Numbers[low];
        }
    }
}
