using Grid.Storage.Records;

namespace Grid.Storage;

/// <content>The work of a periodic tick. It visits only the keyspaces that have changed or have an entry that is due.</content>
public sealed partial class ShardStore
{
    /// <summary>The keyspaces that have changed since their last maintenance, or still need compaction. It has room for all.</summary>
    private readonly List<Keyspace> _changed = [];

    /// <summary>The keyspaces that were due when the walk for expired entries began.</summary>
    private readonly List<Keyspace> _due = [];
    private int _expiryWalkAt;

    /// <summary>The sum of <see cref="Keyspace.MaintainedDataBytes"/>.</summary>
    private long _maintainedDataBytes;

    /// <inheritdoc cref="KeyspaceContents.DataBytes"/>
    internal long DataBytes
    {
        get
        {
            long bytes = _maintainedDataBytes;
            foreach (Keyspace keyspace in _changed)
                bytes += keyspace.DataBytes - keyspace.MaintainedDataBytes;
            return bytes;
        }
    }

    /// <summary>The number of times that <see cref="FindExpired"/> and <see cref="Maintain"/> have visited a keyspace.</summary>
    internal long UpkeepVisits { get; private set; }

    internal ExpirySchedule Expiries { get; } = new();

    /// <summary>
    /// Continues the walk for expired entries across all keyspaces. Keyspaces and pages that cannot contain one are skipped.
    /// </summary>
    /// <param name="nowMs">The current Unix time in milliseconds.</param>
    /// <param name="slotsMax">The maximum number of slots to visit, at about 2 to 10 ns each. It can be exceeded by one 64 KiB
    /// page.</param>
    /// <param name="sink">Receives the key and version of each expired entry, on every walk until the entry is deleted.</param>
    /// <returns>True if the walk completed; false if more work is pending.</returns>
    public bool FindExpired(long nowMs, int slotsMax, IExpiredSink sink)
    {
        ArgumentNullException.ThrowIfNull(sink);
        if (_due.Count == 0)
            Expiries.FindDue(nowMs, _due);
        for (; _expiryWalkAt < _due.Count; _expiryWalkAt++)
        {
            Keyspace keyspace = _due[_expiryWalkAt];
            UpkeepVisits++;
            if (keyspace.IsRemoved)
                continue;
            if (!ExpiryWalk.Continue(keyspace, nowMs, ref slotsMax, sink))
                return false;
            Expiries.Update(keyspace, keyspace.Contents?.EarliestExpiry ?? long.MaxValue);
        }

        _due.Clear();
        _expiryWalkAt = 0;
        return true;
    }

    /// <summary>
    /// Performs maintenance that writes otherwise amortize: compaction, reclaiming cleared contents and updating <see cref="Memory"/>.
    /// </summary>
    /// <param name="stepsMax">The maximum number of records to move or pages to release. Each step takes less than a microsecond.</param>
    /// <returns>Whether there is more to do.</returns>
    public bool Maintain(int stepsMax)
    {
        TrimCaches();
        Reclaim(stepsMax);
        bool more = ReclaimNodes(stepsMax) || _reclaimed.Count > 0;
        Nodes.Trim();
        for (int i = _changed.Count - 1; i >= 0; i--)
        {
            Keyspace keyspace = _changed[i];
            UpkeepVisits++;
            _maintainedDataBytes += keyspace.DataBytes - keyspace.MaintainedDataBytes;
            keyspace.MaintainedDataBytes = keyspace.DataBytes;
            more |= keyspace.Maintain(stepsMax);
            if (keyspace.NeedsMaintenance)
                continue;
            _changed[i] = _changed[^1];
            _changed.RemoveAt(_changed.Count - 1);
        }

        return more;
    }

    /// <summary>Lists a keyspace for <see cref="Maintain"/>. It allocates nothing.</summary>
    internal void AddChanged(Keyspace keyspace) => _changed.Add(keyspace);

    /// <summary>Allocates what the upkeep of one more keyspace needs.</summary>
    private void ReserveUpkeep()
    {
        _changed.EnsureCapacity(_keyspaces.Count + 1);
        _due.EnsureCapacity(_keyspaces.Count + 1);
        Expiries.Reserve();
    }

    /// <summary>Forgets a keyspace that has been removed.</summary>
    private void EndUpkeep(Keyspace keyspace)
    {
        _maintainedDataBytes -= keyspace.MaintainedDataBytes;
        _changed.Remove(keyspace);
        Expiries.Remove(keyspace);
    }
}
