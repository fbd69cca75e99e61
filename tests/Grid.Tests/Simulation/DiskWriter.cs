using Grid.Replication.Copies;

namespace Grid.Tests.Simulation;

/// <summary>
/// Persists the copies of one silo incarnation, periodically and on demand. Like the real writer, it hands new mutations to the operating
/// system while a flush is in flight, and records each copy's offsets after both steps.
/// </summary>
internal sealed class DiskWriter
{
    private readonly SimSilo _silo;
    private readonly World _world;
    private readonly SimDisk _disk;
    private readonly HashSet<Guid> _bases = [];
    private readonly SortedSet<int> _requested = [];
    private List<KeptCopy>? _appending;
    private List<KeptCopy>? _flushing;
    private bool _isAppendScheduled;
    private bool _flushesAfterAppend;
    private bool _isFlushDue;
    private bool _fails;

    public DiskWriter(SimSilo silo, SimDisk disk)
    {
        _silo = silo;
        _world = silo.World;
        _disk = disk;
        _world.After(_world.Random.Below(_world.Plan.FlushMs * 1000), silo, Round);
    }

    /// <summary>Requests that a shard's copy be handed to the operating system promptly.</summary>
    public void Append(int shard)
    {
        _requested.Add(shard);
        ScheduleAppend();
    }

    /// <summary>Requests a prompt flush of a shard's copy.</summary>
    public void Persist(int shard)
    {
        _flushesAfterAppend = true;
        Append(shard);
    }

    /// <summary>Ends the process. All, some or none of an append in flight remains, and so it is with unflushed data without power.</summary>
    public void Stop(bool losesPower)
    {
        _disk.EndedAtMs[_silo.Name] = _world.NowMs;
        foreach (KeptCopy taken in _fails ? [] : _appending ?? [])
        {
            if (CutRandomly(taken, _disk.FindWritten(taken.Shard, taken.CopyId)) is { } left)
                Write(left);
        }

        foreach (KeptCopy written in _disk.Unflushed.Values)
        {
            if ((losesPower ? CutRandomly(written, _disk.Find(written.Shard, written.CopyId)) : written) is { } left)
                _disk.Put(left);
        }

        _disk.Unflushed.Clear();
    }

    /// <summary>Removes a copy that the shard no longer needs.</summary>
    public void Forget(ShardCopy? copy)
    {
        if (copy is not null && _disk.FindWritten(copy.Shard, copy.Name.CopyId) is not null)
            _disk.Remove(copy.Shard);
    }

    private KeptCopy? CutRandomly(KeptCopy newer, KeptCopy? older)
    {
        long before = older?.CommonEnd(newer.History, newer.End) ?? 0;
        if (!_world.Random.Chance(0.7))
            return null;
        return newer.CutAt(_world.Random.Chance(0.4) ? newer.End : before + _world.Random.Below((int)(newer.End - before) + 1));
    }

    private void Round()
    {
        _world.After(_world.Plan.FlushMs * 1000L, _silo, Round);
        _requested.UnionWith(_silo.Slots.Select(static slot => slot.Shard));
        _flushesAfterAppend = true;
        ScheduleAppend();
    }

    private void ScheduleAppend()
    {
        if (_isAppendScheduled || _requested.Count == 0)
            return;
        _isAppendScheduled = true;
        _world.After(_world.Random.Below(200), _silo, BeginAppend);
    }

    private void BeginAppend()
    {
        ShardCopy[] copies = [.. Complete().Where(copy => _requested.Contains(copy.Shard) && !NeedsBase(copy))];
        bool flushes = _flushesAfterAppend;
        _requested.Clear();
        _flushesAfterAppend = false;
        if (_world.Plan.Broken.HasFlag(RuntimeBug.CountsUnflushed))
            Array.ForEach(copies, static copy => copy.Persisted = copy.Log.EndOffset);
        _appending = [.. copies.Select(static copy => KeptCopy.Of(copy, copy.Log.EndOffset))];
        _world.After(DurationUs(_world.Plan.DiskSlow / 5, usualMaxUs: 400), _silo, () => EndAppend(flushes));
    }

    private void EndAppend(bool flushes)
    {
        List<KeptCopy> appended = _appending!;
        _appending = null;
        _isAppendScheduled = false;
        if (_fails && flushes)
            _fails = _world.Chaos && _world.Random.Chance(0.8);
        if (!_fails)
        {
            appended.ForEach(Write);
            _isFlushDue |= flushes;
        }

        Confirm(hasFlushed: false);
        BeginFlushIfDue();
        ScheduleAppend();
    }

    private void BeginFlushIfDue()
    {
        if (!_isFlushDue || _flushing is not null)
            return;
        _isFlushDue = false;
        _flushing = [.. _disk.Unflushed.Values];
        _world.After(DurationUs(_world.Plan.DiskSlow, usualMaxUs: 4000), _silo, EndFlush);
    }

    private void EndFlush()
    {
        _fails = _world.Chaos && _world.Random.Chance(_world.Plan.DiskBreaks);

        // A full disk keeps what it has accepted, but a failed flush does not.
        if (_fails && !_world.Random.Chance(_world.Plan.KillShare))
        {
            _world.HasFailedFlush = true;
            _disk.Unflushed.Clear();
        }

        foreach (KeptCopy flushed in _fails ? [.. _disk.Unflushed.Values] : _flushing!)
        {
            if (_disk.Unflushed.GetValueOrDefault(flushed.Shard) is not { } written)
                continue;
            _disk.Put(flushed);
            if (ReferenceEquals(written, flushed))
                _disk.Unflushed.Remove(flushed.Shard);
        }

        _flushing = null;
        _isFlushDue &= !_fails;
        Confirm(hasFlushed: true);
        BeginFlushIfDue();
    }

    private long DurationUs(double slowChance, int usualMaxUs) => _world.Chaos && _world.Random.Chance(slowChance)
        ? _world.Random.Between(100, 2500) * 1000L
        : _world.Random.Between(usualMaxUs / 40, usualMaxUs);

    /// <summary>Only a flush shows that a disk works again.</summary>
    private void Confirm(bool hasFlushed)
    {
        foreach (Slot slot in _silo.Slots)
        {
            if (slot.Copy is not { State: CopyState.Complete } copy)
                continue;
            (long, long) before = (copy.Persisted, copy.Written);
            if (hasFlushed || _fails)
                copy.Persisted = _fails ? -1 : OffsetOf(_disk.Find(copy.Shard, copy.Name.CopyId), copy);
            copy.Written = OffsetOf(_disk.FindWritten(copy.Shard, copy.Name.CopyId), copy);
            if (before == (copy.Persisted, copy.Written))
                continue;
            _world.Touch(copy.Shard);
            slot.OnPersisted();
        }
    }

    private static long OffsetOf(KeptCopy? kept, ShardCopy copy) =>
        kept is null or { Flaw: not null } ? 0 : kept.CommonEnd(copy.History.Starts, copy.Log.EndOffset);

    private void Write(KeptCopy taken)
    {
        if (_silo.Slot(taken.Shard).Copy?.Name.CopyId == taken.CopyId || _disk.FindWritten(taken.Shard, taken.CopyId) is not null)
            _disk.Unflushed[taken.Shard] = taken;
    }

    private IEnumerable<ShardCopy> Complete() =>
        _silo.Slots.Select(static slot => slot.Copy).OfType<ShardCopy>().Where(static copy => copy.State == CopyState.Complete);

    /// <summary>
    /// Returns whether the log does not continue from the data on disk. The copy then needs a new checkpoint, which takes longer; the old
    /// one stays valid until the new one is complete.
    /// </summary>
    private bool NeedsBase(ShardCopy copy)
    {
        KeptCopy? kept = _disk.FindWritten(copy.Shard, copy.Name.CopyId);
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
            if (_silo.Slot(copy.Shard).Copy != copy)
                return;
            _disk.Remove(copy.Shard);
            _flushing?.RemoveAll(older => older.Shard == copy.Shard);
            _disk.Put(made);
        });
        return true;
    }
}
