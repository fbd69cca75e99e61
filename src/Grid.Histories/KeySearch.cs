namespace Grid.Histories;

/// <summary>
/// Searches for a linearization of one key's operations: an order that explains every result, in which each operation takes effect at one
/// instant between its call and return.
/// </summary>
/// <remarks>
/// <para>
/// This is the algorithm of Wing and Gong ("Testing and verifying concurrent objects", 1993) in Lowe's just-in-time form ("Testing for
/// linearizability", 2016). It processes calls and returns in time order, linearizes an operation only when a return requires it, and
/// visits each configuration once. The first return that leaves no configuration is the violation.
/// </para>
/// <para>
/// Three rules prune the search: versions order the writes that returned one, a read is linearized as soon as it matches, and indeterminate
/// operations are tried only where needed (<see cref="UncertainSteps"/>). If there are too many configurations, the search keeps those with the
/// fewest assumptions. It can then still find a linearization, but cannot prove a violation.
/// </para>
/// </remarks>
internal sealed class KeySearch
{
    private readonly Register _register;
    private readonly UncertainSteps _uncertainSteps;
    private readonly Budget _budget;
    private readonly LinearizabilityOptions _options;
    private readonly RegisterStep[] _steps;
    private readonly RegisterStep?[] _inFlight;
    private readonly RegisterState[][] _atCall;
    private readonly Frontier _visited = new();
    private readonly Frontier _results = new();
    private List<Configuration> _frontier;
    private bool _isCut;

    public KeySearch(IReadOnlyList<HistoryOperation> operations, long originUnixMs, LinearizabilityOptions options, bool looksAhead = true)
    {
        _options = options;
        _budget = new Budget(options.StepsMax);
        Values = new Values { LooksAhead = looksAhead };
        _register = new Register(Values, options.ClockErrorMs);
        _uncertainSteps = new UncertainSteps(_register, Values, _budget, configuration => Values.OnlyGrows && HasMissed(configuration));
        _steps = [.. operations
            .Where(operation => operation.Outcome != HistoryOutcome.Refused && (operation.Outcome != HistoryOutcome.Unknown || !operation.ChangesNothing))
            .Select((operation, i) => new RegisterStep(operation, i, Values, originUnixMs))];
        Values.Know(_steps);
        AssignShapes();
        Events = [.. _steps.Select(step => new Event(step.Source.CallUs, false, step))
            .Concat(_steps.Where(step => step.IsSure).Select(step => new Event(step.ReturnUs, true, step)))
            .OrderBy(one => one.AtUs).ThenBy(one => one.IsReturn)];
        int uncertain = _steps.Count(step => !step.IsSure);
        _inFlight = new RegisterStep?[MaxInFlight()];
        _atCall = new RegisterState[_inFlight.Length][];
        _frontier = [new Configuration(RegisterState.Empty, new ulong[(_inFlight.Length + 63) / 64], new ulong[(uncertain + 63) / 64])];
    }

    public Values Values { get; }

    public IReadOnlyList<RegisterStep> Steps => _steps;

    /// <summary>The operation whose return left no valid configuration.</summary>
    public RegisterStep? Culprit { get; private set; }

    /// <summary>A sample of the key's possible states at the call of <see cref="Culprit"/>.</summary>
    public IReadOnlyList<RegisterState> AtCall { get; private set; } = [];

    /// <summary>A sample of the key's possible states just before the return of <see cref="Culprit"/>.</summary>
    public IReadOnlyList<RegisterState> BeforeReturn { get; private set; } = [];

    private Event[] Events { get; }

    public LinearizabilityVerdict Run()
    {
        Stack<int> free = new(Enumerable.Range(0, _inFlight.Length).Reverse());
        int[] slotOf = new int[_steps.Length];
        foreach (Event next in Events)
        {
            if (!next.IsReturn)
            {
                if (next.Step.IsSure)
                    Call(next.Step, slotOf[next.Step.Index] = free.Pop());
                else
                    _uncertainSteps.Begin(next.Step);
                continue;
            }

            int slot = slotOf[next.Step.Index];
            List<Configuration> before = _frontier;
            Return(next.Step, slot);
            if (_budget.IsSpent || (_frontier.Count == 0 && _isCut))
                return LinearizabilityVerdict.GaveUp;
            if (_frontier.Count == 0)
            {
                Culprit = next.Step;
                AtCall = _atCall[slot];
                BeforeReturn = Some(before);
                return LinearizabilityVerdict.Violated;
            }

            _inFlight[slot] = null;
            free.Push(slot);
        }

        return LinearizabilityVerdict.Linearizable;
    }

    private void Call(RegisterStep step, int slot)
    {
        _inFlight[slot] = step;
        _atCall[slot] = Some(_frontier);
        foreach (Configuration configuration in _frontier)
        {
            if (_register.IsSeen(configuration.State, step))
                Configuration.Add(configuration.Done, slot);
        }
    }

    private void Return(RegisterStep step, int slot)
    {
        _visited.Clear();
        if (_frontier.TrueForAll(configuration => Configuration.Has(configuration.Done, slot)))
        {
            foreach (Configuration configuration in _frontier)
                Configuration.Remove(configuration.Done, slot);
            return;
        }

        _results.Clear();
        foreach (Configuration configuration in _frontier)
        {
            if (Configuration.Has(configuration.Done, slot))
            {
                Configuration.Remove(configuration.Done, slot);
                _results.Add(configuration);
            }
            else
            {
                Explore(configuration, step, slot);
            }
        }

        _frontier = [.. _results.All];
        if (_frontier.Count <= _options.FrontierMax)
            return;
        _isCut = true;
        _frontier = [.. _frontier.OrderBy(configuration => configuration.TakenCount).Take(_options.FrontierMax)];
    }

    /// <summary>Linearizes in-flight operations in every valid order until the returning operation has taken effect.</summary>
    private void Explore(Configuration start, RegisterStep due, int dueSlot)
    {
        PriorityQueue<Configuration, int> open = new([(start, 0)]);
        Span<RegisterState> next = stackalloc RegisterState[Register.BranchesMax];
        while (open.TryDequeue(out Configuration? from, out _))
        {
            if (_visited.Count > _options.ConfigurationsMax)
            {
                _isCut = true;
                return;
            }

            ulong lowest = LowestVersionToCome(from);
            for (int slot = 0; slot < _inFlight.Length; slot++)
            {
                if (_inFlight[slot] is not { } step || Configuration.Has(from.Done, slot) || (step.IsVersioned && step.Version > lowest) || HasEarlierTwin(from, step))
                    continue;
                if (!_budget.Spend())
                    return;
                int count = _register.Apply(from.State, step, due, next);
                for (int i = 0; i < count; i++)
                    Advance(from, next[i], slot, dueSlot, open);
                bool guesses = step.Observes && next[..count].Contains(from.State) is false;
                if (count > 0 && !step.Carries && !guesses)
                    continue;
                foreach (Configuration chained in _uncertainSteps.Before(from, step, count > 0, due))
                {
                    count = _register.Apply(chained.State, step, due, next);
                    for (int i = 0; i < count; i++)
                        Advance(chained, next[i], slot, dueSlot, open);
                }
            }
        }
    }

    private void Advance(Configuration from, in RegisterState state, int slot, int dueSlot, PriorityQueue<Configuration, int> open)
    {
        Configuration to = from.Copy();
        to.State = state;
        Configuration.Add(to.Done, slot);
        if (Values.OnlyGrows && HasMissed(to))
            return;
        for (int i = 0; i < _inFlight.Length; i++)
        {
            if (_inFlight[i] is { } step && !Configuration.Has(to.Done, i) && _register.IsSeen(state, step))
                Configuration.Add(to.Done, i);
        }

        if (Configuration.Has(to.Done, dueSlot))
        {
            Configuration.Remove(to.Done, dueSlot);
            _results.Add(to);
        }
        else if (_visited.Add(to))
        {
            open.Enqueue(to, to.TakenCount);
        }
    }

    /// <summary>Returns the lowest version among the pending writes. Versions increase, so that write must come first.</summary>
    private ulong LowestVersionToCome(Configuration from)
    {
        ulong lowest = ulong.MaxValue;
        for (int slot = 0; slot < _inFlight.Length; slot++)
        {
            if (_inFlight[slot] is { IsVersioned: true } step && step.Version < lowest && !Configuration.Has(from.Done, slot))
                lowest = step.Version;
        }

        return lowest;
    }

    /// <summary>
    /// Returns whether an identical pending operation returns earlier. Identical operations are interchangeable unless expiry is involved,
    /// so the search tries only the order of their returns.
    /// </summary>
    private bool HasEarlierTwin(Configuration from, RegisterStep step)
    {
        for (int slot = 0; slot < _inFlight.Length && step.Shape >= 0; slot++)
        {
            if (_inFlight[slot] is { } other && other.Shape == step.Shape && !Configuration.Has(from.Done, slot) && (other.ReturnUs, other.Index).CompareTo((step.ReturnUs, step.Index)) < 0)
                return true;
        }

        return false;
    }

    /// <summary>Returns whether a monotonic counter has passed the result of a pending increment.</summary>
    private bool HasMissed(Configuration configuration)
    {
        long counter = configuration.State.IsPresent ? Values.CounterOf(configuration.State.Value) ?? long.MinValue : long.MinValue;
        for (int slot = 0; slot < _inFlight.Length; slot++)
        {
            if (_inFlight[slot]?.Source.Number <= counter && !Configuration.Has(configuration.Done, slot))
                return true;
        }

        return false;
    }

    private void AssignShapes()
    {
        if (_steps.Any(step => step.Source.TimeToLiveMs > 0 || step.Source.ExpiresAtMs > 0))
            return;
        Dictionary<HistoryOperation, int> shapes = [];
        foreach (RegisterStep step in _steps.Where(step => step.IsSure))
        {
            HistoryOperation shape = step.Source with { Client = 0, CallUs = 0, ReturnUs = 0 };
            step.Shape = shapes.TryGetValue(shape, out int known) ? known : shapes[shape] = shapes.Count;
        }
    }

    private int MaxInFlight()
    {
        int now = 0, most = 1;
        foreach (Event next in Events.Where(next => next.Step.IsSure))
            most = Math.Max(most, now += next.IsReturn ? -1 : 1);
        return most;
    }

    private static RegisterState[] Some(List<Configuration> frontier) =>
        frontier.Count == 1 ? [frontier[0].State] : [.. frontier.Select(configuration => configuration.State).Distinct().Take(3)];

    private readonly record struct Event(long AtUs, bool IsReturn, RegisterStep Step);
}
