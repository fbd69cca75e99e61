using Grid.Histories;

namespace Grid.Harness.Chaos.BackingStores;

/// <summary>The values that a key with one sequential writer may have. Each write has a new positive number.</summary>
internal sealed class RowModel
{
    /// <summary>The value of a key that does not exist.</summary>
    public const long Absent = 0;

    /// <summary>The writes with an unknown outcome that have not been observed. Each may take effect once, at any later time.</summary>
    private readonly List<long> _unknown = [];
    private long _current = Absent;

    public void Write(long value, HistoryOutcome outcome)
    {
        if (outcome == HistoryOutcome.Done)
            _current = value;
        else if (outcome == HistoryOutcome.Unknown)
            _unknown.Add(value);
    }

    /// <summary>Records the result of a read from Grid, and returns whether it is possible.</summary>
    public bool Observe(long value)
    {
        bool isPossible = value == _current || _unknown.Remove(value);
        _current = value;
        return isPossible;
    }

    /// <summary>Returns whether the key may have a value now.</summary>
    public bool Allows(long value) => value == _current || _unknown.Contains(value);

    /// <summary>Returns whether the key may exist now.</summary>
    public bool MayExist() => _current != Absent || _unknown.Exists(static value => value != Absent);

    public override string ToString() => string.Join(" or ", _unknown.Prepend(_current));
}
