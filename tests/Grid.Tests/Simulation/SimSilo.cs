using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Replication.Takeover;
using Grid.Replication.Time;

namespace Grid.Tests.Simulation;

/// <summary>One incarnation of a silo, with its copies and the grains that own them.</summary>
internal sealed class SimSilo
{
    private readonly Slot[] _slots;
    private readonly long _monotonicAheadMs;
    private readonly long _driftPpm;
    private readonly List<(long FromMs, int Ms)> _stalls = [];

    public SimSilo(World world, int index, int generation)
    {
        World = world;
        Index = index;
        Generation = generation;
        Name = world.Plan.Broken.HasFlag(RuntimeBug.KeepsNameOfEmptiedCopy) ? $"s{index}" : $"s{index}#{generation}";
        _slots = [.. Enumerable.Range(0, world.Plan.Shards).Select(shard => new Slot(this, shard))];
        Scheduler = new SimScheduler(world, this);
        Front = new SimFront(this);
        Known = new SimSilo?[world.Plan.Shards];
        SimRandom random = world.RandomOf($"silo {index} {generation}");
        SlowFactor = random.Chance(world.Plan.SlowSilo) ? random.Between(2, 15) : 1;
        Places = new Places(this, world.Plan.PlacesMax);
        (PrimaryOptions, ReplicaOptions) = Settings.Draw(world.Plan, random);
        ClockSkewMs = random.Between(-40, 40);
        _monotonicAheadMs = random.Between(0, 1_000_000);
        _driftPpm = random.Between(-15_000, 15_000);
        Alive = [Name];
        Active = [Name];
        Suspender = world.Plan.SuspendMs > 0 ? new SimSuspender(this) : null;
        if (world.Plan.FlushMs > 0)
        {
            // A silo that may restore from disk knows the live silos, because a real silo reads the membership before it joins.
            Alive = [Name, .. world.Silos.Where(silo => !silo.DeclaredDead).Select(silo => silo.Name)];
            BringBack(world.DiskOf(index));
        }

        world.After(world.Random.Below(50_000), this, Tick);
        world.After(world.Random.Below(50_000), this, OnHandshake);
    }

    public World World { get; }

    public int Index { get; }

    public int Generation { get; }

    public string Name { get; }

    public bool Up { get; private set; } = true;

    public bool DeclaredDead { get; set; }

    public long FrozenUntilUs { get; private set; }

    public int SlowFactor { get; set; }

    /// <summary>The settings of the silo's primaries. Like those of its replicas, they can change at any time.</summary>
    public PrimaryOptions PrimaryOptions { get; set; }

    public ReplicaOptions ReplicaOptions { get; set; }

    public SimScheduler Scheduler { get; }

    public SimFront Front { get; }

    public Places Places { get; }

    /// <summary>Null in runs without suspensions.</summary>
    public SimSuspender? Suspender { get; }

    /// <summary>The silos that are suspended, as far as this silo knows.</summary>
    public IReadOnlyCollection<string> Suspended => Suspender?.Known.Silos ?? [];

    /// <summary>The silos that primaries work with: alive and not suspended.</summary>
    public HashSet<string> Working => Suspender is null ? Alive : [.. Alive.Except(Suspended)];

    /// <summary>The writer that persists the copies, or null if the silo has no disk.</summary>
    public DiskWriter? Disk { get; private set; }

    /// <summary>The error of the silo's wall clock. It can change at any time.</summary>
    public int ClockSkewMs
    {
        get;
        set
        {
            field = value;
            World.ClockErrorMs = Math.Max(World.ClockErrorMs, Math.Abs(value));
        }
    }

    /// <summary>Returns the silo's monotonic time, which has its own origin and runs slightly fast or slow.</summary>
    public long MonotonicMs(long nowMs)
    {
        foreach ((long fromMs, int ms) in _stalls)
            nowMs -= Math.Clamp(World.NowMs - fromMs, 0, ms);
        return _monotonicAheadMs + nowMs + (nowMs * _driftPpm / 1_000_000);
    }

    /// <summary>Returns the virtual time that passes until the monotonic clock has advanced by the given amount.</summary>
    public long UntilUs(long ms) => (ms * 1000L * 1_000_000 / (1_000_000 + _driftPpm)) + 1000;

    /// <summary>Pauses the silo. Its monotonic clock keeps running, like a clock that counts suspended time.</summary>
    public void Freeze(int ms)
    {
        FrozenUntilUs = World.NowUs + (ms * 1000L);
        Trouble(World.NowMs + ms);
        World.NoteCause(this, "frozen");
        World.After(ms * 1000L, null, () => World.NoteCause(this, "was frozen"));
        if (World.Plan.Broken.HasFlag(RuntimeBug.ClockStandsStill))
            _stalls.Add((World.NowMs, ms));
    }

    /// <summary>Converts a monotonic time to virtual time, accurate to one millisecond.</summary>
    public long TrueMs(long monotonicMs) => (long)((monotonicMs - _monotonicAheadMs) / (1 + (_driftPpm / 1e6)));

    /// <summary>The known end of the silo's latest freeze or partition.</summary>
    public long FaultyUntilMs { get; private set; }

    public void Trouble(long untilMs) => FaultyUntilMs = Math.Max(FaultyUntilMs, untilMs);

    /// <summary>The live silos, in this silo's view.</summary>
    public HashSet<string> Alive { get; private set; }

    /// <summary>The live silos that accept new work, in this silo's view.</summary>
    public HashSet<string> Active { get; private set; }

    /// <summary>Whether the silo is shutting down. It keeps its copies until the end but starts no new work.</summary>
    public bool Leaves { get; set; }

    /// <summary>The silos that have responded to this silo recently.</summary>
    public SiloContacts Contacts { get; } = new();

    /// <summary>The location of each shard's primary, in this silo's view.</summary>
    public SimSilo?[] Known { get; }

    public Slot Slot(int shard) => _slots[shard];

    public IEnumerable<Slot> Slots => _slots;

    public void LearnMembership()
    {
        Alive = [.. World.Silos.Where(silo => !silo.DeclaredDead).Select(silo => silo.Name)];
        Active = [.. World.Silos.Where(silo => !silo.DeclaredDead && !silo.Leaves).Select(silo => silo.Name).Except(Suspended)];
        foreach (Slot slot in _slots)
        {
            slot.Primary?.OnSilosChanged();
            foreach (SimPrimary ghost in slot.Ghosts.ToArray())
                ghost.OnSilosChanged();
        }
    }

    public void Stop()
    {
        Up = false;
        Disk?.Stop();
        foreach (Slot slot in _slots)
            slot.Drop();
    }

    /// <summary>Creates an empty copy, which is persistent if the silo has a disk.</summary>
    public ShardCopy MakeCopy(int shard, Guid id) => new(shard, new CopyName(Name, id), World.Pages) { Persisted = Disk is null ? -1 : 0 };

    /// <summary>Restores the copies from disk with their previous IDs, before the silo takes part in the cluster.</summary>
    private void BringBack(SimDisk disk)
    {
        Disk = new DiskWriter(this, disk);
        foreach (KeptCopy kept in disk.Copies.ToArray())
        {
            KeptCopy found = kept;
            if (World.Random.Chance(World.Plan.DiskCorruption))
                disk.Damage(found = kept.CutAt(World.Random.Below((int)kept.End + 1)) with { Flaw = "a segment is corrupt" });
            ShardCopy copy = MakeCopy(kept.Shard, found.Flaw is null ? kept.CopyId : World.Random.NextGuid());
            World.Oracles[kept.Shard].Refill(copy, found);
            copy.NoteRestored(new DiskOrigin(kept.CopyId, found.Flaw), World.Plan.Primary.LeaseMs, World.Now(this).MonotonicMs);
            copy.Persisted = found.Flaw is null ? found.End : 0;
            Slot(kept.Shard).Copy = copy;
            World.Count(found.Flaw is null ? "CopyRestored" : "FlawedCopyRestored");
            World.Note($"{Name} shard {kept.Shard}: {copy.Name} is back from disk at {copy.Position}{(found.Flaw is null ? "" : ", corrupt")}");
        }
    }

    /// <summary>
    /// Requests a heartbeat from every other silo. A silo that considers this one dead does not respond, and a response counts only when
    /// both have the same membership view.
    /// </summary>
    private void OnHandshake()
    {
        long askedAtMs = World.Now(this).MonotonicMs;
        Suspender?.OnRound(World.Plan.Primary.ReplicaTimeoutMs / 12);
        foreach (SimSilo other in World.Silos.Where(other => other != this && other.Up && Alive.Contains(other.Name)))
        {
            World.Announce(this, other, () =>
            {
                if (other.Alive.Contains(Name))
                    World.Announce(other, this, () => OnAnswer(other, askedAtMs));
            });
        }

        World.After(World.Plan.Primary.ReplicaTimeoutMs * 1000L / 12, this, OnHandshake);
    }

    private void OnAnswer(SimSilo other, long askedAtMs)
    {
        Contacts.OnAnswer(other.Name, askedAtMs);
        Suspender?.OnAnswer(other.Name, askedAtMs, other.Suspender!.Known);
    }

    private void Tick()
    {
        foreach (Slot slot in _slots)
        {
            slot.Tick();
            if (slot.Replica is { } replica && World.Random.Chance(0.3))
                World.Oracles[slot.Shard].ReadLocally(this, replica);
        }

        World.After((45 + World.Random.Below(10)) * 1000L, this, Tick);
    }
}

/// <summary>A silo's slot for one shard: the copy and its current owner.</summary>
internal sealed class Slot(SimSilo silo, int shard)
{
    private bool _activating;
    private int _ticks;

    public SimSilo Silo { get; } = silo;

    public int Shard { get; } = shard;

    public ShardCopy? Copy { get; set; }

    /// <summary>A copy that is being loaded, or that was created for a term that is not recorded yet.</summary>
    public ShardCopy? Coming { get; set; }

    public long LastAttach { get; set; }

    public SimPrimary? Primary { get; set; }

    public SimReplica? Replica { get; set; }

    /// <summary>The last term on this copy that was handed over.</summary>
    public SurrenderedReign? Surrendered { get; set; }

    /// <summary>Activations that were lost from the directory and have not detected it yet.</summary>
    public List<SimPrimary> Ghosts { get; } = [];

    /// <summary>Replica grains that still receive items although their copy has another owner.</summary>
    public List<SimReplica> GhostReplicas { get; } = [];

    public void Activate()
    {
        if (_activating || Primary is not null)
            return;
        _activating = true;
        new Takeover(this, () => _activating = false).Begin();
    }

    /// <summary>Handles the primary's request for a replica on this silo.</summary>
    public void Follow(long epoch, long endedAttach)
    {
        Silo.World.Touch(Shard);
        if (Primary is not null && !Silo.World.Plan.Broken.HasFlag(RuntimeBug.HidesHigherEpoch))
            Copy?.Observe(epoch, 0);
        if (Primary is not null || _activating)
            return;
        if (Replica is null)
        {
            Guid id = Silo.World.Plan.Broken.HasFlag(RuntimeBug.KeepsNameOfEmptiedCopy) ? new Guid(Shard, 0, 0, new byte[8]) : Silo.World.Random.NextGuid();
            Copy ??= Silo.MakeCopy(Shard, id);
            StartReplica();
        }

        Replica!.Follow(epoch, endedAttach);
    }

    /// <summary>
    /// Removes the primary's activation from the directory. Calls go to a new activation while the old one keeps running.
    /// </summary>
    public void Orphan()
    {
        if (Primary is not { } lost)
            return;
        Primary = null;
        Ghosts.Add(lost);
        Silo.World.NoteCause(Silo, "an activation is lost");
        Silo.World.After(Silo.World.Random.Between(50, 1500) * 1000L, Silo, () =>
        {
            if (Ghosts.Remove(lost))
                lost.Dispose();
        });
    }

    /// <summary>Detaches the replica from a copy that has a new owner. Its grain may keep receiving items for a while.</summary>
    public void Retire()
    {
        if (Replica is not { } old)
            return;
        Replica = null;
        GhostReplicas.Add(old);
        Silo.World.After(Silo.World.Random.Below(300) * 1000L, Silo, () =>
        {
            if (GhostReplicas.Remove(old))
                old.Vanish();
        });
    }

    /// <summary>Signals that more of the copy is on disk, or that its disk has failed.</summary>
    public void OnPersisted()
    {
        Primary?.OnPersisted();
        foreach (SimPrimary ghost in Ghosts.ToArray())
            ghost.OnPersisted();
        Replica?.OnPersisted();
    }

    public void Tick()
    {
        bool isForResting = !Silo.World.Plan.CopiesRest || ++_ticks % (Ticks.RestMs / Ticks.EveryMs) == 0;
        if (isForResting || Primary is not { Core.Rests: true })
            Primary?.Tick();
        else
            Silo.World.Count("Rested");
        if (isForResting || Replica is not { Core.Rests: true })
            Replica?.Tick();
        foreach (SimPrimary ghost in Ghosts.ToArray())
            ghost.Tick();
        foreach (SimReplica ghost in GhostReplicas)
            ghost.Tick();
    }

    /// <summary>Delivers a stream item to the replicas in this slot.</summary>
    public void OnItem(ReadOnlySpan<byte> item, bool isSnapshot)
    {
        Replica?.OnItem(item, isSnapshot);
        foreach (SimReplica ghost in GhostReplicas)
            ghost.OnItem(item, isSnapshot);
    }

    public void StartReplica()
    {
        if (Copy is not null)
            Replica = new SimReplica(this, Copy, Copy.TakeOwnership());
    }

    /// <summary>Discards all state when the process ends.</summary>
    public void Drop()
    {
        Primary?.Dispose();
        Replica?.Vanish();
        Ghosts.ForEach(ghost => ghost.Dispose());
        GhostReplicas.ForEach(ghost => ghost.Vanish());
        Ghosts.Clear();
        GhostReplicas.Clear();
        Primary = null;
        Replica = null;
        Copy?.Dispose();
        Copy = null;
        Coming = null;
    }
}
