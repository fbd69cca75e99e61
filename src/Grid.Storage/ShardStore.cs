using Grid.Formats.Mutations;
using Grid.Storage.Collections;

namespace Grid.Storage;

/// <summary>The data of one copy of one shard: its part of every keyspace.</summary>
/// <remarks>
/// <para>The store never reads a clock; callers pass the time in Unix milliseconds. It hides expired entries and reports them for deletion,
/// but never deletes them itself.</para>
/// <para>
/// One writer at a time can use the store, on any thread. Other threads can call only <c>Find</c> and the members that
/// <see cref="Keyspace"/> allows. During disposal, entries can appear to be missing, so a reader must check afterward that the store was
/// still in use.
/// </para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ShardStore : IDisposable
{
    private const int PagesReclaimedPerWrite = 4;

    private readonly PagePool _pool;
    private readonly List<ShardSnapshot> _snapshots = [];
    private readonly List<KeyspaceContents> _detached = [];
    private readonly Queue<KeyspaceContents> _reclaimed = new();
    private readonly List<Keyspace> _keyspaces = [];
    private Dictionary<int, Keyspace> _byId = [];
    private Dictionary<string, Keyspace> _byName = [];

    /// <summary>One keyspace of <see cref="_byName"/>, or null. It is often the only one, and the table costs three cache misses.</summary>
    private volatile Keyspace? _first;
    private bool _disposed;

    /// <summary>Creates an empty store.</summary>
    /// <param name="pool">The page pool, shared by all stores in the process.</param>
    /// <param name="options">Null for the defaults.</param>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    public ShardStore(PagePool pool, StorageOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(pool);
        Options = options ?? new StorageOptions();
        Options.Validate();
        _pool = pool;
        Nodes = new NodeHeap(pool);
        _treeEditor = new TreeEditor(Nodes);
        Mover = new ValueMover(this);
    }

    /// <summary>The keyspaces, in creation order.</summary>
    public IReadOnlyCollection<Keyspace> Keyspaces => _removed == 0 && Staging is null
        ? _keyspaces
        : [.. _keyspaces.Where(static keyspace => !keyspace.IsRemoved && keyspace.Name != StagingKeyspace.Name)];

    /// <summary>The number of entries in all keyspaces.</summary>
    public long Entries
    {
        get
        {
            long entries = 0;
            foreach (Keyspace keyspace in _keyspaces)
                entries += keyspace.Entries;
            return entries - (Staging?.Entries ?? 0);
        }
    }

    /// <summary>The store's total memory in bytes, including snapshot copies and cleared contents that have not been reclaimed.</summary>
    public long MemoryBytes
    {
        get
        {
            // The heap counts the trees of all contents.
            long bytes = Nodes.Bytes;
            foreach (Keyspace keyspace in _keyspaces)
                bytes += keyspace.MemoryBytes - keyspace.TreeBytes;
            foreach (ShardSnapshot snapshot in _snapshots)
                bytes += snapshot.KeptRecordBytes;
            foreach (KeyspaceContents contents in _detached)
                bytes += contents.MemoryBytes - contents.TreeBytes;
            return bytes;
        }
    }

    /// <summary>The version of the newest mutation; 0 before the first one.</summary>
    public ulong LastVersion { get; private set; }

    /// <summary>The number of active snapshots.</summary>
    public int ActiveSnapshots => _snapshots.Count;

    /// <summary>The memory budget shared by all stores in the process.</summary>
    public MemoryBudget Memory => _pool.Memory;

    internal StorageOptions Options { get; }

    /// <summary>Whether a snapshot is active. It is cached because every write checks it.</summary>
    internal bool HasSnapshots { get; private set; }

    internal PagePool Pool => _pool;

    internal IReadOnlyList<Keyspace> KeyspaceList => _keyspaces;

    /// <summary>Returns the keyspace with this ID, or null. Callable from any thread.</summary>
    public Keyspace? Find(int id) => Volatile.Read(ref _byId).TryGetValue(id, out Keyspace? found) ? found : null;

    /// <summary>Returns the keyspace with this name, or null. Callable from any thread.</summary>
    public Keyspace? Find(string name)
    {
        if (_first is { } first && first.Name == name)
            return first;
        return Volatile.Read(ref _byName).TryGetValue(name, out Keyspace? found) ? found : null;
    }

    /// <summary>Returns the keyspace with this ID, creating it if necessary.</summary>
    /// <exception cref="ArgumentException">The ID belongs to a keyspace with another name.</exception>
    public Keyspace GetOrCreate(int id, string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (Find(id) is { } existing)
        {
            if (existing.Name != name)
                throw new ArgumentException($"Keyspace {id} is named '{existing.Name}', not '{name}'.", nameof(name));
            return existing;
        }

        var keyspace = new Keyspace(this, id, name, _keyspaces.Count);

        // Copy the tables, because concurrent readers might be using the old ones. Nothing changes if memory runs out.
        Dictionary<int, Keyspace> byId = new(_byId) { [id] = keyspace };
        Dictionary<string, Keyspace> byName = new(_byName, StringComparer.Ordinal) { [name] = keyspace };
        ReserveUpkeep();
        _keyspaces.Add(keyspace);
        Expiries.Add(keyspace);
        NextId = Math.Max(NextId, id + 1);
        Volatile.Write(ref _byId, byId);
        Volatile.Write(ref _byName, byName);
        if (_first is null || _first.Name == name)
            _first = keyspace;
        return keyspace;
    }

    /// <summary>Starts a snapshot of the current state, which is read in slices while writes continue.</summary>
    /// <param name="baseVersion">The version of the latest mutation, or a later one that no mutation will use.</param>
    /// <exception cref="ArgumentOutOfRangeException">A mutation with a later version has already been applied.</exception>
    /// <exception cref="InsufficientMemoryException">A mutation ran out of memory and is only partly applied.</exception>
    public ShardSnapshot BeginSnapshot(ulong baseVersion)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (UnfinishedSteps > 0)
            throw new InsufficientMemoryException("A snapshot cannot begin until there is enough memory to finish the current mutation.");
        ArgumentOutOfRangeException.ThrowIfLessThan(baseVersion, LastVersion);
        var snapshot = new ShardSnapshot(this, baseVersion);
        _snapshots.Add(snapshot);
        HasSnapshots = true;
        return snapshot;
    }

    /// <summary>Ends all snapshots and returns all memory to the pool.</summary>
    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        EndSnapshots();
        foreach (Keyspace keyspace in _keyspaces)
            keyspace.End();
        while (_reclaimed.Count > 0)
            Reclaim(int.MaxValue);
        Mover.Abandon();
        ReclaimNodes(int.MaxValue);
        Nodes.Trim();
        ClearCaches();
    }

    internal void EndSnapshots()
    {
        foreach (ShardSnapshot snapshot in _snapshots.ToArray())
            snapshot.Dispose();
    }

    internal void NoteVersion(ulong version) => LastVersion = Math.Max(LastVersion, version);

    /// <summary>Reclaims a few pages of cleared contents and deleted trees. Every write calls this.</summary>
    internal void ReclaimAlongWrite()
    {
        if (_reclaimed.Count > 0)
            Reclaim(PagesReclaimedPerWrite);
        if (Nodes.HasWork)
            ReclaimNodes(PagesReclaimedPerWrite);
    }

    /// <summary>Copies a record for every active snapshot that has not read it yet.</summary>
    internal void KeepForSnapshots(Keyspace keyspace, KeyspaceContents contents, ulong hash, ulong address)
    {
        foreach (ShardSnapshot snapshot in _snapshots)
            snapshot.Keep(keyspace, contents, hash, address);
    }

    internal void End(ShardSnapshot snapshot)
    {
        _snapshots.Remove(snapshot);
        HasSnapshots = _snapshots.Count > 0;
        CompactKeyspaceList();
    }

    /// <summary>Takes ownership of detached contents, which snapshots might still be reading.</summary>
    internal void Detached(KeyspaceContents contents)
    {
        _detached.Add(contents);
        Release(contents);
    }

    internal void Release(KeyspaceContents contents)
    {
        if (--contents.References == 0)
            _reclaimed.Enqueue(contents);
    }

    private void Reclaim(int pagesMax)
    {
        if (_reclaimed.TryPeek(out KeyspaceContents? contents) && !contents.Dismantle(pagesMax, Nodes))
        {
            _reclaimed.Dequeue();
            _detached.Remove(contents);
        }
    }
}
