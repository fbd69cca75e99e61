using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Storage;
using Grid.Tests.Simulation;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>Checks the rows of the database against the clients' writes and the primaries' entries.</summary>
/// <remarks>The numbers are those of the invariants in src/docs/internals/backing-stores.md.</remarks>
internal sealed class StoreOracle(NodeCluster cluster, SimDatabase database, IReadOnlyDictionary<string, KeyHistory> histories) : IEntrySink
{
    private readonly World _world = cluster.World;
    private readonly HashSet<string> _marked = [];
    private bool _isReadingMarks;

    private bool IsWriteThrough => cluster.Store!.Mode == StoreMode.WriteThrough;

    public void OnCommitted(int shard, string[] keys)
    {
        foreach (KeyHistory history in keys.Where(histories.ContainsKey).Select(key => histories[key]))
        {
            // A write-through that fails is undone, so only an acknowledgement makes its state final.
            int index = CheckRow(history, history.RowFloor, "B4: a row returns to an older state");
            if (!IsWriteThrough)
                history.RowFloor = Math.Max(history.RowFloor, index);
        }

        CheckEntries(shard);
    }

    /// <summary>Checks that a row has a state from an index on, and returns the index of that state.</summary>
    public int CheckRow(KeyHistory history, int floor, string violation)
    {
        string? row = database.Rows.GetValueOrDefault(history.Key);
        int index = history.Find(row, floor, history.Count, allowsRefused: IsWriteThrough);
        if (index < 0)
            _world.Fail($"Invariant {violation}. The row has {row ?? "nothing"}, and must have at least write {floor} of {history}.");
        return index;
    }

    /// <summary>Checks that each entry of a shard's latest primary is marked or equals its row.</summary>
    public void CheckEntries(int shard)
    {
        if (cluster.PrimaryOf(shard).Host is not { Primary.OwnsCopy: true, Copy.Store: var store })
            return;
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
                _world.Fail("A key has two marks.");
            return;
        }

        string name = Encoding.UTF8.GetString(key);
        string value = Encoding.UTF8.GetString(entry.Value);
        if (!_marked.Contains(name) && database.Rows.GetValueOrDefault(name) is var row && row != value)
            _world.Fail($"Invariant B1: {name} has the value {value} without a mark, but its row has {row ?? "nothing"}.");
    }
}
