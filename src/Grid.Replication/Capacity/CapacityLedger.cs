using Grid.Storage;

namespace Grid.Replication.Capacity;

/// <summary>The result of checking a write against a limit.</summary>
internal enum Admission
{
    Admitted,

    /// <summary>The write must wait until another shard has evicted, or until the silos have exchanged their usage.</summary>
    Later,

    /// <summary>The write does not fit.</summary>
    Full,
}

/// <summary>
/// Makes the limits of keyspaces and silos hold for all shards together. A silo's primaries publish their usage and their next victims
/// here, and the ledgers of all silos exchange reports in rounds. The rules are in src/docs/internals/memory-limits.md.
/// </summary>
/// <remarks>
/// Thread-safe and deterministic. It never calls a primary; it only asks for ticks and rounds, and those callbacks run under its lock.
/// </remarks>
internal sealed partial class CapacityLedger
{
    private readonly Lock _lock = new();
    private readonly string _silo;
    private readonly MemoryBudget _memory;

    /// <summary>The primaries on this silo.</summary>
    private readonly Dictionary<int, ShardAccount> _local = [];

    /// <summary>The last known state of the other shards.</summary>
    private readonly Dictionary<int, ShardAccount> _remote = [];

    /// <summary>The keyspaces that a local primary has published.</summary>
    private readonly Dictionary<string, KeyspaceAccount> _keyspaces = [];
    private readonly Dictionary<string, SiloAccount> _silos = [];
    private readonly List<ShardAccount> _waiting = [];

    /// <param name="silo">The name of this silo.</param>
    /// <param name="memory">Its memory.</param>
    /// <param name="requestRound">Schedules a round, or is null if there can be no other silos.</param>
    public CapacityLedger(string silo, MemoryBudget memory, Action? requestRound = null)
    {
        (_silo, _memory, _requestRound, _isAlone) = (silo, memory, requestRound, requestRound is null);
        _silos[silo] = new SiloAccount(silo, memory);
    }

    private IEnumerable<ShardAccount> Shards => _local.Values.Concat(_remote.Values.Where(shard => !_local.ContainsKey(shard.Shard)));

    private long Now => _memory.UseClock.Now;

    /// <summary>Adds a primary of this silo at the start of its term.</summary>
    /// <param name="shard">The shard.</param>
    /// <param name="epoch">The term's epoch.</param>
    /// <param name="wake">Schedules a tick of the primary. It must not block or call the ledger.</param>
    public ShardAccount Join(int shard, long epoch, Action wake)
    {
        lock (_lock)
        {
            if (_local.TryGetValue(shard, out ShardAccount? earlier))
                Leave(earlier);
            ShardAccount account = _local[shard] = new ShardAccount(shard, epoch, _silo) { Wake = wake };
            Recount();
            return account;
        }
    }

    /// <summary>Removes a primary at the end of its term. Its usage counts until its successor reports.</summary>
    public void Leave(ShardAccount shard)
    {
        lock (_lock)
        {
            if (shard.Owner is null)
                return;
            (shard.Owner, shard.Wake) = (null, null);
            _local.Remove(shard.Shard);
            _waiting.Remove(shard);
            if (_remote.GetValueOrDefault(shard.Shard)?.Owner is null)
                _remote[shard.Shard] = shard;
            Recount();
        }
    }

    /// <summary>Wakes a shard after the next round or eviction, so that it retries its waiting writes.</summary>
    public void AwaitCapacity(ShardAccount shard)
    {
        lock (_lock)
        {
            if (shard.Owner is not null && !_waiting.Contains(shard))
                _waiting.Add(shard);
            RequestRound();
        }
    }

    /// <summary>Passes on the evictions that remain after a shard's tick.</summary>
    /// <param name="hasEvicted">Whether the tick has made room.</param>
    public void EndSlice(bool hasEvicted)
    {
        lock (_lock)
        {
            WakeEvictors();
            if (hasEvicted)
                WakeWaiting();
        }
    }

    private void WakeEvictors()
    {
        foreach ((string name, KeyspaceAccount keyspace) in _keyspaces)
            WakeEvictor(name, keyspace);
        foreach (SiloAccount silo in _silos.Values)
            WakeEvictor(silo);
    }

    /// <summary>Wakes the waiting shards. The first has the best chance of the room and then waits again first, so it goes last.</summary>
    private void WakeWaiting()
    {
        for (int i = 1; i <= _waiting.Count; i++)
            _waiting[i % _waiting.Count].Wake!();
        _waiting.Clear();
    }

    /// <summary>Recomputes all sums, and drops the cached nominees, after shards or silos have changed.</summary>
    private void Recount()
    {
        foreach (SiloAccount silo in _silos.Values)
            silo.Nominees = null;
        NotePeerPressure();
        foreach ((string name, KeyspaceAccount keyspace) in _keyspaces)
        {
            if (!Recount(name, keyspace))
                _keyspaces.Remove(name);
        }
    }
}
