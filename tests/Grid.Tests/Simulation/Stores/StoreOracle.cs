using System.Text;
using Grid.Formats.Mutations;
using Grid.Storage;

namespace Grid.Tests.Simulation.Stores;

/// <summary>Checks the rows of the database against the clients' writes and the primaries' entries.</summary>
/// <remarks>The numbers are those of the invariants in src/docs/internals/backing-stores.md.</remarks>
internal sealed class StoreOracle(World world, SimDatabase database, IReadOnlyDictionary<string, KeyHistory> histories) : IEntrySink
{
    private readonly HashSet<string> _marked = [];
    private bool _isReadingMarks;

    /// <summary>Whether an operator has accepted a loss, after which the database can be ahead of the cluster.</summary>
    public bool HasLoss => world.Oracles.Any(static oracle => oracle.Losses > 0);

    /// <summary>Fails the run unless there has been a loss.</summary>
    public void Fail(string violation)
    {
        if (!HasLoss)
            world.Fail(violation);
    }

    public void OnCommitted(int shard, string[] keys)
    {
        foreach (KeyHistory history in keys.Where(histories.ContainsKey).Select(key => histories[key]))
        {
            int index = CheckRow(history, history.RowFloor, "S4: a row returns to an older state");
            history.RowFloor = Math.Max(history.RowFloor, index);
        }

        CheckEntries(shard);
    }

    /// <summary>Checks that a row has a state from an index on, and returns the index of that state.</summary>
    public int CheckRow(KeyHistory history, int floor, string violation)
    {
        string? row = database.Rows.GetValueOrDefault(history.Key);
        int index = history.Find(row, floor, history.Count);
        if (index < 0)
            Fail($"Invariant {violation}. The row has {row ?? "nothing"}, and must have at least write {floor} of {history}.");
        return index;
    }

    /// <summary>Checks that each entry of a shard's latest primary is marked or equals its row.</summary>
    public void CheckEntries(int shard)
    {
        if (world.Directory[shard]?.Slot(shard).Primary is not { Core.OwnsCopy: true } primary)
            return;
        if (primary.Core.Epoch != world.Store.Current(shard).Epoch)
            return;
        ShardStore store = primary.Copy.Store;
        _marked.Clear();
        _isReadingMarks = true;
        store.Staging?.Scan(0, int.MaxValue, int.MaxValue, nowMs: 0, this);
        _isReadingMarks = false;
        store.Find(StoreWorkload.Keyspace)?.Scan(0, int.MaxValue, int.MaxValue, nowMs: 0, this);
    }

    void IEntrySink.OnEntry(ReadOnlySpan<byte> key, in EntryView entry)
    {
        if (_isReadingMarks)
        {
            if (UnsavedMark.TryReadKey(key, out _) && !_marked.Add(Encoding.UTF8.GetString(UnsavedMark.Read(entry.Value).Key)))
                Fail("A key has two marks.");
            return;
        }

        string name = Encoding.UTF8.GetString(key);
        string value = Encoding.UTF8.GetString(entry.Value);
        if (!_marked.Contains(name) && database.Rows.GetValueOrDefault(name) is var row && row != value)
            Fail($"Invariant S1: {name} has the value {value} without a mark, but its row has {row ?? "nothing"}.");
    }
}
