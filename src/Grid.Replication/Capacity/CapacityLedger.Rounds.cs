namespace Grid.Replication.Capacity;

/// <content>
/// The exchange with other silos. In a round, the host sends a report to each of them and passes their responses to <see cref="Receive"/>.
/// It runs one round at a time.
/// </content>
internal sealed partial class CapacityLedger
{
    private readonly Action? _requestRound;
    private int _peerCount;

    /// <summary>Whether there is known to be no other silo.</summary>
    private bool _isAlone;
    private bool _isRoundRequested;
    private long _roundsStarted;
    private long _roundsEnded;
    private long _reports;

    /// <summary>The number of the first round that will begin after now.</summary>
    public long NextRound => Volatile.Read(ref _roundsStarted) + 1;

    /// <summary>Whether a primary on this silo has a keyspace with a limit or an eviction policy.</summary>
    public bool HasKeyspaces
    {
        get
        {
            lock (_lock)
                return _keyspaces.Count > 0;
        }
    }

    private int SiloCount => _peerCount + 1;

    /// <summary>Returns whether the ledger knows everything that happened on other silos before a round began.</summary>
    /// <param name="round">A value of <see cref="NextRound"/>, or 0 for the present.</param>
    public bool IsCurrent(long round)
    {
        lock (_lock)
            return _isAlone || (round != 0 && _roundsEnded >= round);
    }

    /// <summary>Asks the host for a round, unless there is no other silo.</summary>
    public void RequestRound()
    {
        lock (_lock)
        {
            if (_isAlone || _isRoundRequested)
                return;
            _isRoundRequested = true;
            _requestRound!();
        }
    }

    /// <summary>Begins a round, and returns the report to send.</summary>
    /// <param name="peers">The live silos other than this one.</param>
    public UsageReport BeginRound(IReadOnlyCollection<string> peers)
    {
        lock (_lock)
        {
            _peerCount = peers.Count;
            _isAlone = peers.Count == 0;
            _isRoundRequested = false;
            Volatile.Write(ref _roundsStarted, _roundsStarted + 1);
            foreach (string silo in _remote.Values.Select(static shard => shard.Owner).OfType<string>().Except(peers).ToArray())
                Disown(silo);

            // A primary can still hold the account of a silo that has left.
            foreach (SiloAccount gone in _silos.Values.Where(silo => !silo.IsOwn && !peers.Contains(silo.Silo)).ToArray())
            {
                gone.Usage = MemoryUsage.Unknown;
                if (!_local.Values.Any(shard => shard.Silos.Contains(gone.Silo)))
                    _silos.Remove(gone.Silo);
            }

            Recount();
            return Report();
        }
    }

    /// <summary>Takes another silo's report, and returns the response.</summary>
    public UsageReport Respond(UsageReport report, long nowMs)
    {
        lock (_lock)
        {
            // This silo may not have noticed yet that the sender has joined.
            _isAlone = false;
            Receive(report, nowMs);
            WakeEvictors();
            return Report();
        }
    }

    /// <summary>Takes another silo's response.</summary>
    public void Receive(UsageReport report, long nowMs)
    {
        lock (_lock)
        {
            SiloAccount silo = SiloOf(report.Silo);
            if (report.Sequence <= silo.Sequence)
                return;
            (silo.Sequence, silo.Usage) = (report.Sequence, report.Memory);
            Disown(report.Silo);
            foreach (ShardReport shard in report.Shards)
                Adopt(report.Silo, shard);
            Recount();
            foreach ((string name, KeyspaceAccount keyspace) in _keyspaces)
                keyspace.Restrict(report.Totals.GetValueOrDefault(name), SiloCount);
            MeasureIfDue(silo, nowMs);
        }
    }

    /// <summary>Records that a silo did not respond. Its usage still counts, but no write waits for it to evict.</summary>
    public void NoteSilence(string silo)
    {
        lock (_lock)
        {
            Disown(silo);
            Recount();
        }
    }

    /// <summary>Ends the round, renews the allowances and wakes the waiting shards.</summary>
    public void EndRound()
    {
        lock (_lock)
        {
            _roundsEnded = _roundsStarted;
            foreach ((string name, KeyspaceAccount keyspace) in _keyspaces)
            {
                Amount excess = keyspace.Excess;
                keyspace.Renew(SiloCount, excess.IsPositive ? NomineesOf(name, keyspace).ShareOf(excess, _silo, Now) : default);
                WakeEvictor(name, keyspace);
            }

            foreach (SiloAccount silo in _silos.Values.Where(static silo => silo.DueBytes > 0))
                NomineesOf(silo).FindEvictor(_silo, Now)?.Wake!();
            WakeWaiting();
        }
    }

    private UsageReport Report()
    {
        // The receivers will count on the space that deletes have freed here.
        foreach (KeyspaceAccount keyspace in _keyspaces.Values)
            keyspace.Restrict(default, SiloCount);
        return new UsageReport(
            _silo,
            ++_reports,
            _silos[_silo].Usage,
            [.. _local.Values.Select(static shard => new ShardReport(shard.Shard, shard.Epoch, shard.Silos, [.. shard.Keyspaces.Values]))],
            _keyspaces.Where(static pair => pair.Value.IsShared).ToDictionary(static pair => pair.Key, static pair => pair.Value.Total));
    }

    private void Disown(string silo)
    {
        foreach (ShardAccount shard in _remote.Values.Where(shard => shard.Owner == silo))
            shard.Owner = null;
    }

    private void Adopt(string silo, ShardReport report)
    {
        ShardAccount? before = _remote.GetValueOrDefault(report.Shard);
        if (before is { Owner: not null } && before.Epoch > report.Epoch)
            return;
        ShardAccount shard = _remote[report.Shard] = new ShardAccount(report.Shard, report.Epoch, silo) { Silos = report.Silos };
        foreach (KeyspaceUsage usage in report.Keyspaces)
        {
            shard.Keyspaces[usage.Keyspace] = usage;
            if (before?.Epoch == report.Epoch && _keyspaces.TryGetValue(usage.Keyspace, out KeyspaceAccount? keyspace))
                keyspace.CountWrites(usage.Writes - before.Keyspaces.GetValueOrDefault(usage.Keyspace).Writes);
        }
    }
}
