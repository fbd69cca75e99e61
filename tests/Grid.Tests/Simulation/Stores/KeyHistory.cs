using System.Globalization;
using Grid.Histories;

namespace Grid.Tests.Simulation.Stores;

/// <summary>The states that one client has tried to give a key, in order. The first is that of its row before the run.</summary>
/// <remarks>A value starts with its index, and null stands for a missing key.</remarks>
internal sealed class KeyHistory(string key, int shard, int owner, bool exists)
{
    private readonly List<(string? Value, HistoryOutcome? Outcome, bool WasRead)> _states =
        [(exists ? "0" : null, HistoryOutcome.Done, false)];

    public string Key => key;

    public int Shard => shard;

    public int Owner => owner;

    public int Count => _states.Count;

    /// <summary>Whether a state that has been read is final. A power loss can undo it until it is acknowledged as persisted.</summary>
    public bool AreReadsFinal { get; init; }

    /// <summary>The index of the newest state that is final.</summary>
    public int Floor { get; private set; }

    /// <summary>The lowest index that the row can have, given the states that it has had.</summary>
    public int RowFloor { get; set; }

    public string? ValueAt(int index) => _states[index].Value;

    /// <summary>Adds a write and returns its index.</summary>
    public int Begin(bool isDelete, string suffix)
    {
        _states.Add((isDelete ? null : Count.ToString(CultureInfo.InvariantCulture) + suffix, null, false));
        return Count - 1;
    }

    /// <summary>Returns false if the write was refused although it has been read.</summary>
    public bool TryEnd(int index, HistoryOutcome outcome)
    {
        _states[index] = _states[index] with { Outcome = outcome };
        Floor = outcome == HistoryOutcome.Done ? Math.Max(Floor, index) : Floor;
        return outcome != HistoryOutcome.Refused || !_states[index].WasRead;
    }

    /// <summary>Returns the index of the last acknowledged write below an index.</summary>
    public int LastDoneBelow(int end) => _states.FindLastIndex(end - 1, static state => state.Outcome == HistoryOutcome.Done);

    /// <summary>Returns the first index in a range that has a value, or -1.</summary>
    public int Find(string? value, int start, int end) => _states.FindIndex(
        start, Math.Max(0, end - start), state => state.Value == value && state.Outcome != HistoryOutcome.Refused);

    /// <summary>Records a read, and returns false unless it has a state in the range.</summary>
    public bool TryRead(string? value, int start, int end)
    {
        int index = Find(value, start, end);
        if (index >= 0 && value is not null)
        {
            _states[index] = _states[index] with { WasRead = true };
            Floor = AreReadsFinal ? Math.Max(Floor, index) : Floor;
        }

        return index >= 0;
    }

    public override string ToString() =>
        $"{key}: {string.Join(", ", _states.Select(static state => $"{state.Value ?? "delete"} {state.Outcome}").TakeLast(8))}";
}
