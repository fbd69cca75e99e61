using System.Globalization;

namespace Grid.Histories;

/// <summary>Assigns a number to each value of a key.</summary>
internal sealed class Values
{
    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly List<(string Text, long? Counter)> _values = [];

    private readonly Dictionary<int, long> _lastShownUs = [];
    private readonly Dictionary<int, int> _writers = [];
    private readonly HashSet<ulong> _given = [];
    private readonly Dictionary<ulong, int> _valueOf = [];
    private bool _counts;

    /// <summary>Whether the search uses later reads for pruning. Without this, it stops at a point that is easier to understand.</summary>
    public bool LooksAhead { get; init; } = true;

    /// <summary>Whether the key is a counter that is never decremented or reset.</summary>
    public bool OnlyGrows { get; private set; }

    public int NumberOf(string value)
    {
        if (!_numbers.TryGetValue(value, out int number))
        {
            _numbers.Add(value, number = _values.Count);
            bool counts = long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long counter);
            _values.Add((value, counts ? counter : null));
        }

        return number;
    }

    public int NumberOf(long counter) => NumberOf(counter.ToString(CultureInfo.InvariantCulture));

    public string TextOf(int number) => _values[number].Text;

    /// <summary>Returns the value as a counter, or null if it is not a number.</summary>
    public long? CounterOf(int number) => _values[number].Counter;

    /// <summary>Records the writers of each value and when it was last read.</summary>
    public void Know(IReadOnlyList<RegisterStep> steps)
    {
        OnlyGrows = steps.All(step => step.Observes || step is { Action: HistoryAction.Increment, Source: { Delta: > 0, TimeToLiveMs: 0 } });
        foreach (RegisterStep step in steps)
        {
            _counts |= step.Action == HistoryAction.Increment;
            if (step.IsVersioned)
                _given.Add(step.Version);
            if (step.Version != 0 && (step.IsVersioned ? step.Value : step.Found) is var value && value != RegisterState.Absent)
                _valueOf[step.Version] = _valueOf.GetValueOrDefault(step.Version, value) == value ? value : RegisterState.Absent;
            if (step.Value != RegisterState.Absent)
                _writers[step.Value] = _writers.GetValueOrDefault(step.Value) + 1;
            if (step.Found != RegisterState.Absent)
                _lastShownUs[step.Found] = Math.Max(_lastShownUs.GetValueOrDefault(step.Found, long.MinValue), step.IsSure ? step.Source.CallUs : long.MinValue);
        }
    }

    /// <summary>Returns whether a write returned this version, in which case no other write can have it.</summary>
    public bool IsGiven(ulong version) => _given.Contains(version);

    /// <summary>Returns the value that belongs to a version, or <see cref="RegisterState.Absent"/> if it is unknown.</summary>
    public int ValueOf(ulong version) => _valueOf.GetValueOrDefault(version, RegisterState.Absent);

    /// <summary>
    /// Returns whether the step sets a value that no client read. Such a write explains nothing if a permanent entry already exists.
    /// </summary>
    public bool IsHidden(RegisterStep step) =>
        !_counts && step is { Action: HistoryAction.Set, Source: { TimeToLiveMs: 0, KeepsExpiry: false } } && !_lastShownUs.ContainsKey(step.Value);

    /// <summary>Returns the call time of the last read of a value that has only one writer, or the minimum time for other values.</summary>
    public long LastShownUs(int value) =>
        LooksAhead && !_counts && _writers.GetValueOrDefault(value) == 1 ? _lastShownUs.GetValueOrDefault(value, long.MinValue) : long.MinValue;
}
