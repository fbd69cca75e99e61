namespace Grid.Storage;

/// <content>Removal of empty keyspaces.</content>
public sealed partial class ShardStore
{
    /// <summary>The maximum number of removed keyspaces whose IDs are remembered.</summary>
    private const int FormerMax = 4096;

    private readonly Dictionary<string, int> _formerIds = new(StringComparer.Ordinal);
    private readonly Queue<string> _formerNames = new();
    private int _removed;

    /// <summary>
    /// Returns the ID that a removed keyspace had, or null if it is unknown. A recreated keyspace reuses its ID, because other copies might
    /// not have removed it.
    /// </summary>
    public int? FormerIdOf(string name) => _formerIds.TryGetValue(name, out int id) && Find(id) is null ? id : null;

    /// <summary>Returns the name of the keyspace that was removed with an ID, or null if it is unknown.</summary>
    internal string? FormerNameOf(int id) => _formerIds.FirstOrDefault(former => former.Value == id).Key;

    /// <summary>The ID for a new keyspace, which is higher than any that this copy has seen.</summary>
    public int NextId { get; private set; }

    /// <summary>Removes a keyspace if it exists and is empty.</summary>
    /// <returns>Whether it was removed.</returns>
    public bool Remove(int id)
    {
        if (Find(id) is not { Entries: 0 } keyspace)
            return false;

        // Copy the tables, because concurrent readers might be using the old ones. Nothing changes if memory runs out.
        Dictionary<int, Keyspace> byId = new(_byId);
        Dictionary<string, Keyspace> byName = new(_byName, StringComparer.Ordinal);
        _formerIds.EnsureCapacity(_formerIds.Count + 1);
        _formerNames.EnsureCapacity(_formerNames.Count + 1);
        keyspace.End();
        EndUpkeep(keyspace);
        keyspace.IsRemoved = true;
        _removed++;
        byId.Remove(id);
        byName.Remove(keyspace.Name);
        Volatile.Write(ref _byId, byId);
        Volatile.Write(ref _byName, byName);
        if (_first?.Name == keyspace.Name)
            _first = null;
        if (!_formerIds.ContainsKey(keyspace.Name))
            _formerNames.Enqueue(keyspace.Name);
        _formerIds[keyspace.Name] = id;
        if (_formerNames.Count > FormerMax)
            _formerIds.Remove(_formerNames.Dequeue());
        CompactKeyspaceList();
        return true;
    }

    /// <summary>Compacts the keyspace list, unless a snapshot is active. Snapshots refer to keyspaces by list index.</summary>
    private void CompactKeyspaceList()
    {
        if (_removed == 0 || HasSnapshots || _disposed)
            return;
        _removed = 0;
        _keyspaces.RemoveAll(static keyspace => keyspace.IsRemoved);
        for (int i = 0; i < _keyspaces.Count; i++)
            _keyspaces[i].Ordinal = i;
    }
}
