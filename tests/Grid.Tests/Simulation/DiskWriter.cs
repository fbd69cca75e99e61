using Grid.Replication.Copies;

namespace Grid.Tests.Simulation;

/// <summary>
/// Persists the copies of one silo incarnation, periodically and on demand. Like the real writer, it collects new mutations, writes and
/// flushes them, and then records each copy's persisted offset.
/// </summary>
internal sealed class DiskWriter
{
    private readonly SimSilo _silo;
    private readonly World _world;
    private readonly SimDisk _disk;
    private readonly HashSet<Guid> _bases = [];
    private List<(ShardCopy Copy, KeptCopy Taken)>? _inFlight;
    private bool _isWaitedFor;
    private bool _fails;

    public DiskWriter(SimSilo silo, SimDisk disk)
    {
        _silo = silo;
        _world = silo.World;
        _disk = disk;
        _world.After(_world.Random.Below(_world.Plan.FlushMs * 1000), silo, Round);
    }

    private bool Makes(RuntimeBug bug) => _world.Plan.Broken.HasFlag(bug);

    /// <summary>Requests a prompt flush of the current contents of the copies.</summary>
    public void Persist()
    {
        _isWaitedFor = true;
        if (_inFlight is null)
            _world.After(_world.Random.Below(200), _silo, WriteIfWaitedFor);
    }

    /// <summary>Simulates a process exit or power loss. All, some or none of the writes in flight reach the disk.</summary>
    public void Stop()
    {
        _disk.EndedAtMs[_silo.Name] = _world.NowMs;
        foreach ((_, KeptCopy taken) in _inFlight ?? [])
        {
            long before = _disk.Find(taken.Shard, taken.CopyId) is { } kept ? kept.CommonEnd(taken.History, taken.End) : 0;
            if (_world.Random.Chance(0.7))
                Keep(taken.CutAt(_world.Random.Chance(0.4) ? taken.End : before + _world.Random.Below((int)(taken.End - before) + 1)));
        }

        _inFlight = null;
    }

    /// <summary>Removes a copy that the shard no longer needs.</summary>
    public void Forget(ShardCopy? copy)
    {
        if (copy is not null && _disk.Find(copy.Shard, copy.Name.CopyId) is not null)
            _disk.Remove(copy.Shard);
    }

    private void Round()
    {
        _world.After(_world.Plan.FlushMs * 1000L, _silo, Round);
        Write();
    }

    private void WriteIfWaitedFor()
    {
        if (_isWaitedFor)
            Write();
    }

    private void Write()
    {
        _isWaitedFor = _inFlight is not null;
        if (_isWaitedFor)
            return;
        if (Makes(RuntimeBug.CountsUnflushed))
            Complete().ToList().ForEach(copy => copy.Persisted = copy.Log.EndOffset);
        _inFlight = [.. Complete().Where(copy => !NeedsBase(copy)).Select(copy => (copy, KeptCopy.Of(copy, copy.Log.EndOffset)))];
        bool isSlow = _world.Chaos && _world.Random.Chance(_world.Plan.DiskSlow);
        long us = isSlow ? _world.Random.Between(100, 2500) * 1000L : _world.Random.Between(100, 4000);
        _world.After(us, _silo, End);
    }

    private void End()
    {
        List<(ShardCopy Copy, KeptCopy Taken)> written = _inFlight!;
        _inFlight = null;
        _fails = _world.Chaos && _world.Random.Chance(_fails ? 0.8 : _world.Plan.DiskBreaks);
        if (!_fails)
        {
            foreach ((_, KeptCopy taken) in written)
                Keep(taken);
        }

        foreach (Slot slot in _silo.Slots)
        {
            if (slot.Copy is { State: CopyState.Complete } copy)
                Confirm(slot, copy);
        }

        if (_isWaitedFor)
            WriteIfWaitedFor();
    }

    private void Confirm(Slot slot, ShardCopy copy)
    {
        KeptCopy? kept = _disk.Find(copy.Shard, copy.Name.CopyId);
        long persisted = kept is null or { Flaw: not null } ? 0 : kept.CommonEnd(copy.History.Starts, copy.Log.EndOffset);
        persisted = _fails ? -1 : persisted;
        if (copy.Persisted == persisted)
            return;
        _world.Touch(copy.Shard);
        copy.Persisted = persisted;
        slot.OnPersisted();
    }

    private void Keep(KeptCopy taken)
    {
        if (_silo.Slot(taken.Shard).Copy?.Name.CopyId == taken.CopyId || _disk.Find(taken.Shard, taken.CopyId) is not null)
            _disk.Put(taken);
    }

    private IEnumerable<ShardCopy> Complete() => _silo.Slots.Select(slot => slot.Copy).OfType<ShardCopy>().Where(copy => copy.State == CopyState.Complete);

    /// <summary>
    /// Returns whether the log does not continue from the data on disk. The copy then needs a new checkpoint, which takes longer; the old
    /// one stays valid until the new one is complete.
    /// </summary>
    private bool NeedsBase(ShardCopy copy)
    {
        KeptCopy? kept = _disk.Find(copy.Shard, copy.Name.CopyId);
        bool follows = kept is { Flaw: null } && kept.CommonEnd(copy.History.Starts, copy.Log.EndOffset) >= copy.Log.FirstOffset - 1;
        if (follows || copy.Log.FirstOffset == 1)
            return false;
        if (!_bases.Add(copy.Name.CopyId))
            return true;
        KeptCopy made = KeptCopy.Of(copy, copy.Applied);
        _world.Count("DiskBase");
        _world.After(_world.Random.Between(5, 300) * 1000L, _silo, () =>
        {
            _bases.Remove(copy.Name.CopyId);
            if (_silo.Slot(copy.Shard).Copy == copy)
                _disk.Put(made);
        });
        return true;
    }
}
