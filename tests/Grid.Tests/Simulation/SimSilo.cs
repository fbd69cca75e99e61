using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Replica;
using Grid.Replication.Sessions;
using Grid.Tests.Simulation.Pairs;

namespace Grid.Tests.Simulation;

/// <summary>One incarnation of a silo, with its copies and the grains that own them.</summary>
internal sealed class SimSilo
{
    private readonly Slot?[] _slotOfShard;
    private readonly List<Slot> _slots = [];
    private readonly long _monotonicAheadMs;
    private readonly long _driftPpm;
    private readonly SessionBudget? _sessions;
    private readonly List<(long FromMs, int Ms)> _stalls = [];

    public SimSilo(World world, int index, int generation)
    {
        World = world;
        Index = index;
        Generation = generation;

        // The silos disagree about the lifetime, and every third one is always over its budget.
        if (world.Plan.HasShortSessions)
            _sessions = new SessionBudget(heapBytes: index % 3 == 0 ? 0 : 1 << 20) { LifetimeMs = 100 * index };
        Name = world.ControlPlane?.NameOf(index, generation)
            ?? (world.Plan.Broken.HasFlag(RuntimeBug.KeepsNameOfEmptiedCopy) ? $"s{index}" : $"s{index}#{generation}");
        _slotOfShard = new Slot?[world.Plan.Shards];
        for (int shard = 0; shard < world.Plan.Shards && world.ControlPlane is null; shard++)
            AddSlot(shard);
        Scheduler = new SimScheduler(world, this);
        Front = new SimFront(this);
        Pairs = world.Plan.HasPairs ? new SimPairs(this) : null;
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
        if (world.ControlPlane is null)
        {
            world.After(world.Random.Below(50_000), this, OnHandshake);
            return;
        }

        // The control plane reads the scheduler's clock, and the primaries compare its times with theirs.
        _monotonicAheadMs = (long)Scheduler.GetElapsedTime(0).TotalMilliseconds - world.NowMs;
        _driftPpm = 0;
        Control = world.ControlPlane.Create(this);
    }

    /// <summary>Creates the machine of a client. It can pause, be cut off and drift, but is not part of the cluster.</summary>
    private SimSilo(World world, int client)
    {
        World = world;
        Index = -client;
        Name = $"c{client}";
        _slotOfShard = [];
        Known = [];
        Scheduler = new SimScheduler(world, this);
        (PrimaryOptions, ReplicaOptions) = (world.Plan.Primary, world.Plan.Replica);
        (Front, Places, Alive, Active) = (null!, null!, [], []);
        SlowFactor = 1;
        _driftPpm = world.RandomOf($"machine {client}").Between(-15_000, 15_000);
    }

    public World World { get; }

    public bool IsClientMachine => Index < 0;

    /// <summary>How many microseconds the monotonic clock gains in a second.</summary>
    public long DriftPpm => _driftPpm;

    public int Index { get; }

    public int Generation { get; }

    public string Name { get; }

    public bool Up { get; private set; } = true;

    public bool DeclaredDead { get; set; }

    public long FrozenUntilUs { get; private set; }

    public int SlowFactor { get; set; }

    /// <summary>The time that every message to the silo takes in addition.</summary>
    public int DelayMs { get; set; }

    /// <summary>The fraction of the messages to the silo that TCP must retransmit.</summary>
    public double PacketLoss { get; set; }

    /// <summary>The demotion that the silo's primaries learn with their next tick, in runs that model the control plane.</summary>
    public string? Demoted { get; set; }

    /// <summary>The settings of the silo's primaries. Like those of its replicas, they can change at any time.</summary>
    public PrimaryOptions PrimaryOptions { get; set; }

    public ReplicaOptions ReplicaOptions { get; set; }

    public SimScheduler Scheduler { get; }

    public SimFront Front { get; }

    /// <summary>Null unless the plan has pairs.</summary>
    public SimPairs? Pairs { get; }

    public Places Places { get; }

    /// <summary>The silo's part of the product's control plane, or null if the run models it.</summary>
    public ISiloControl? Control { get; }

    /// <summary>Null in runs without suspensions, and in those with the product's control plane.</summary>
    public SimSuspender? Suspender { get; }

    /// <summary>The silos that are suspended, as far as this silo knows.</summary>
    public IReadOnlyCollection<string> Suspended => Control?.Suspended ?? Suspender?.Known.Silos ?? [];

    /// <summary>The silos that primaries work with: alive and not suspended.</summary>
    public HashSet<string> Working => Control is not null ? Active : Suspender is null ? Alive : [.. Alive.Except(Suspended)];

    /// <summary>The writer that persists the copies, or null if the silo has no disk.</summary>
    public DiskWriter? Disk { get; private set; }

    public long ClockJumpedAtMs { get; set; } = long.MinValue / 2;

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

    public static SimSilo ForClient(World world, int client) => new(world, client);

    /// <summary>Pauses a client's machine, which justifies no change in the cluster.</summary>
    public void PauseClient(int ms) => FrozenUntilUs = Math.Max(FrozenUntilUs, World.NowUs + (ms * 1000L));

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

    /// <summary>Pauses the silo at the start of each period.</summary>
    public void Stutter(int pauseMs, int periodMs, int forMs)
    {
        if (FrozenUntilUs <= World.NowUs)
            Freeze(pauseMs);
        if (forMs > periodMs)
            World.After(periodMs * 1000L, null, () => Stutter(pauseMs, periodMs, forMs - periodMs));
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

    public Slot Slot(int shard) => _slotOfShard[shard] ?? AddSlot(shard);

    public IEnumerable<Slot> Slots => _slots;

    /// <summary>Adopts the view of the product's control plane.</summary>
    public void SetView(IEnumerable<string> alive, IEnumerable<string> active)
    {
        Alive = [.. alive];
        Active = [.. active];
    }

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

    public void Stop(bool losesPower = false)
    {
        World.Count("ReplicaRead", Front.Replicas.Answered);
        World.Count("ReplicaReadDeclined", Front.Replicas.Declined);
        Up = false;
        Disk?.Stop(losesPower);
        Pairs?.Sender.Dispose();
        foreach (Slot slot in _slots)
            slot.Drop();
    }

    /// <summary>Creates an empty copy, which is persistent if the silo has a disk.</summary>
    public ShardCopy MakeCopy(int shard, Guid id) => new(shard, new CopyName(Name, id), World.Pages)
    {
        HasDataDirectory = Disk is not null,
        Persisted = Disk is null ? -1 : 0,
        SessionBudget = _sessions,
    };

    private Slot AddSlot(int shard)
    {
        Slot slot = new(this, shard);
        _slots.Add(slot);
        if (World.ControlPlane is not null && Up)
            World.HostsOf(shard).Add(this);
        return _slotOfShard[shard] = slot;
    }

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
        Pairs?.Tick();
        foreach (Slot slot in _slots)
        {
            slot.Tick();
            if (slot.Replica is { } replica && World.Random.Chance(0.3))
                World.Oracles[slot.Shard].ReadLocally(this, replica);
        }

        World.After((45 + World.Random.Below(10)) * 1000L, this, Tick);
    }
}
