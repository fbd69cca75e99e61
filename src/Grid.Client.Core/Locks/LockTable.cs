using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;

namespace Grid.Client.Locks;

/// <summary>The locks of one client: their keyspace, and the callers that wait for each lock in arrival order.</summary>
/// <remarks>
/// Thread-safe. Only the first waiter of a lock sends requests. A release wakes it directly if the holder is in this process, and through
/// the change feed otherwise. A dead holder causes no change, so the waiter also polls once a renewal is overdue.
/// </remarks>
internal sealed class LockTable
{
    private static readonly ConditionalWeakTable<IGrid, LockTable> Tables = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Line> _lines = new(StringComparer.Ordinal);

    /// <summary>Null if the grid is a mock without change feeds. Its locks are polled.</summary>
    private readonly KeyWatches? _watches;

    public LockTable(IGrid grid, TimeProvider time, bool usesFeed = true)
    {
        KeyspaceOptions options = new() { Durability = Durability.Replicated, ReadMode = ReadMode.Linearizable };
        Entries = grid.GetKeyspace<string, string>(LockEntry.Keyspace, options);
        AuxiliaryEntries = grid.GetKeyspace<byte[], string>(LockEntry.Keyspace, options);
        Time = time;
        Keyspace? own = Keyspace.TryOf(grid.GetKeyspace(LockEntry.Keyspace, options));
        _watches = usesFeed ? own?.Calls.Feeds.Keys : null;
        HeldLocks = own?.Calls.Dispatcher.HeldLocks;
    }

    /// <summary>Keeps the client's local reads from missing the writes of a previous holder. It is null for a mock.</summary>
    public HeldLockTimes? HeldLocks { get; }

    public TimeProvider Time { get; }

    /// <summary>The holders by lock name.</summary>
    public IKeyspace<string, string> Entries { get; }

    /// <summary>The same keyspace, for keys from <see cref="LockNames.AuxiliaryKey"/>.</summary>
    public IKeyspace<byte[], string> AuxiliaryEntries { get; }

    public static LockTable Of(IGrid grid) => Tables.GetValue(grid, static grid => new LockTable(grid, TimeProvider.System));

    /// <summary>Makes the locks of a new grid use the given clock instead of the system clock.</summary>
    public static void Register(IGrid grid, TimeProvider time) => Tables.Add(grid, new LockTable(grid, time));

    /// <summary>Returns the options for a write that requires the entry to have a version, or to be absent if the version is 0.</summary>
    public static SetOptions IfUnchanged(ulong version) =>
        (version == 0 ? SetOptions.IfAbsent : SetOptions.IfVersion(version)) with { TimeToLive = LockEntry.Retention };

    public ValueTask<SetResult> WriteAsync(string name, string holder, ulong expectedVersion, CancellationToken token) =>
        Entries.SetAsync(name, holder, IfUnchanged(expectedVersion), cancellationToken: token);

    /// <summary>Adds a waiter for a lock. The caller must pass the result to <see cref="Dequeue"/>.</summary>
    public LinkedListNode<LockWaiter> Enqueue(string name)
    {
        lock (_lock)
        {
            if (!_lines.TryGetValue(name, out Line? line))
                _lines.Add(name, line = new Line());
            return line.Waiters.AddLast(new LockWaiter(Time));
        }
    }

    public bool IsFirst(LinkedListNode<LockWaiter> waiter)
    {
        lock (_lock)
            return waiter.Previous is null;
    }

    public void Dequeue(string name, LinkedListNode<LockWaiter> waiter)
    {
        lock (_lock)
        {
            Line line = _lines[name];
            if (waiter.Previous is null)
                waiter.Next?.Value.Wake();
            line.Waiters.Remove(waiter);
            if (line.Waiters.Count > 0)
                return;
            _lines.Remove(name);
            line.Watch?.Dispose();
        }
    }

    public void WakeFirst(string name)
    {
        lock (_lock)
            _lines.GetValueOrDefault(name)?.Waiters.First!.Value.Wake();
    }

    /// <summary>Fails all current waiters of a lock, so that they do not run into the same request timeout one after another.</summary>
    public void FailAll(string name, GridException failure)
    {
        lock (_lock)
        {
            foreach (LockWaiter waiter in _lines[name].Waiters)
                waiter.Fail(failure);
        }
    }

    /// <summary>Watches a lock until its last waiter leaves, unless it is already watched.</summary>
    /// <returns>Whether every change since the caller's last read wakes the first waiter.</returns>
    public bool EnsureWatched(string name)
    {
        lock (_lock)
        {
            Line line = _lines[name];
            line.Watch ??= _watches?.Start(LockEntry.Keyspace, Encoding.UTF8.GetBytes(name), _ => WakeFirst(name));
            return line.Watch?.IsActive == true;
        }
    }

    private sealed class Line
    {
        /// <summary>Never empty while the line is in the table.</summary>
        public LinkedList<LockWaiter> Waiters { get; } = new();

        public KeyWatch? Watch { get; set; }
    }
}
