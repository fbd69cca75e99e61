using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <summary>The faults from which <see cref="Nemesis"/> draws.</summary>
internal enum Fault
{
    Crash,
    FalseDeath,
    Freeze,

    /// <summary>A silo is declared dead while it pauses for longer than a lease.</summary>
    LongFreeze,
    Cut,
    ReplicaReset,
    ForceTakeover,
    DirectoryLoss,
    Slow,
    ClockJump,
    Orphan,
    HandOver,
    Split,
    Settings,
    Delay,
    PacketLoss,
    Stutter,

    /// <summary>Any silo is demoted or reinstated.</summary>
    Demotion,
}

/// <summary>
/// Injects faults: crashes, freezes, partitions and false death declarations. It never destroys the last up-to-date copy.
/// </summary>
internal sealed partial class Nemesis(World world)
{
    private readonly SimRandom _random = world.Faults;

    public void Begin()
    {
        if (world.Plan.NemesisMs > 0)
            Next();
        Repeat(world.Plan.HandOverMs, () => HandOver(_random.Pick(world.Running)));
        Repeat(world.Plan.SplitMs, Split);
        Repeat(world.Plan.ForcedTakeoverMs, () => ForceTakeover(_random.Below(world.Plan.Shards)));
        Repeat(world.Plan.BootstrapMs, () => LoseFirst(_random.Below(world.Plan.Shards)));
        Repeat(world.Plan.LossMs, () => Lose(_random.Below(world.Plan.Shards)));
        Repeat(world.Plan.LeaveMs, () => Leave(_random.Pick(world.Silos)));
        if (world.Plan.PlacementChangeMs > 0)
            new PlacementChanger(world).Begin();
        Repeat(world.Plan.PowerMs, LosePower);
        Repeat(world.Plan.SuspendMs, Interrupt);
        Repeat(world.Plan.DepositionMs, DeposePrimary);
        if (world.Plan.LossMs > 0 || world.Plan.FlushMs > 0)
            new Operator(world).Begin();
    }

    /// <summary>Returns whether every shard keeps a complete in-sync copy without this silo.</summary>
    public bool CanSpare(SimSilo victim)
    {
        for (int shard = 0; shard < world.Plan.Shards; shard++)
        {
            foreach (ShardRecord record in world.Store.MayLand(shard).Append(world.Store.Current(shard)))
            {
                if (record is { Epoch: > 0, Unwritten: false } && !Survivors(record, shard, victim).Any())
                    return false;
            }
        }

        return true;
    }

    /// <summary>Returns whether none of the copies in the shard record is left, so that the shard cannot recover.</summary>
    public static bool IsLost(World world, int shard) =>
        world.Store.Current(shard) is { Epoch: > 0, Unwritten: false } record && !new Nemesis(world).Survivors(record, shard, null).Any();

    private IEnumerable<SimSilo> Survivors(ShardRecord record, int shard, SimSilo? without) => world.Silos.Where(silo =>
        silo != without && silo.Up && !silo.DeclaredDead && !world.Doomed.Contains(silo)
        && (silo.Slot(shard).Copy is { State: CopyState.Complete } copy && record.Names(copy.Name)
            || silo.Slot(shard).Coming is { State: CopyState.Complete } coming && record.Names(coming.Name)));

    /// <summary>Repeats a fault at about the given interval. An interval of 0 disables it.</summary>
    private void Repeat(int pauseMs, Action act)
    {
        if (pauseMs == 0)
            return;
        world.After(_random.Between(pauseMs / 2, pauseMs * 2) * 1000L, null, () =>
        {
            if (!world.Chaos)
                return;
            Repeat(pauseMs, act);
            if (world.Running.Count > 0)
                act();
        });
    }

    private void Next() => world.After(_random.Between(world.Plan.NemesisMs / 3, world.Plan.NemesisMs * 2) * 1000L, null, Act);

    private void Act()
    {
        if (!world.Chaos)
            return;
        Next();
        SimSilo victim = _random.Pick(world.Silos);
        if (_random.Chance(0.5) && world.Directory[_random.Below(world.Plan.Shards)] is { } primary && world.Silos.Contains(primary))
            victim = primary;
        if (!victim.Up || victim.DeclaredDead)
            return;
        switch (_random.Pick(world.Plan.Faults))
        {
            case Fault.Crash when CanSpare(victim):
                world.Crash(victim);
                break;
            case Fault.FalseDeath when CanSpare(victim):
                world.DeclareDead(victim);
                Replace(victim);
                break;
            case Fault.Freeze:
                Freeze(victim, _random.Between(50, 900));
                break;
            case Fault.Cut:
                Cut(victim, everywhere: _random.Chance(0.5), bothWays: _random.Chance(0.6));
                break;
            case Fault.ReplicaReset:
                ResetReplica(victim);
                break;
            case Fault.ForceTakeover:
                ForceTakeover(_random.Below(world.Plan.Shards));
                break;
            case Fault.DirectoryLoss:
                world.Directory[_random.Below(world.Plan.Shards)] = null;
                break;
            case Fault.Slow:
                Slow(victim);
                break;
            case Fault.ClockJump:
                victim.ClockSkewMs = _random.Between(-20_000, 20_000);
                victim.ClockJumpedAtMs = world.NowMs;
                world.Note($"the wall clock of {victim.Name} jumps, and is wrong by {victim.ClockSkewMs} ms");
                break;
            case Fault.Orphan:
                Orphan(victim);
                break;
            case Fault.HandOver:
                HandOver(victim);
                break;
            case Fault.Split:
                Split();
                break;
            case Fault.LongFreeze when CanSpare(victim):
                Freeze(victim, world.Plan.Primary.LeaseMs + _random.Between(100, 400));
                world.DeclareDead(victim);
                Replace(victim);
                break;
            case (Fault.Delay or Fault.PacketLoss or Fault.Stutter) and var impairment:
                Impair(victim, impairment);
                break;
            case Fault.Demotion:
                Announce(_random.Chance(0.7) ? victim.Name : null);
                break;
            default:
                Settings.Flip(world, victim);
                break;
        }
    }

    /// <summary>Activates the shards of a silo elsewhere once its death is known, even if no caller misses them yet.</summary>
    private void Replace(SimSilo dead)
    {
        foreach (Slot slot in dead.Slots.Where(static slot => slot.Primary is not null))
            world.After(160_000, null, () => world.Place(slot.Shard));
    }

    private void Freeze(SimSilo victim, int ms)
    {
        world.Note($"{victim.Name} freezes for {ms} ms");
        victim.Freeze(ms);
        if (ms > 500 && CanSpare(victim) && _random.Chance(0.3))
            world.DeclareDead(victim);
    }

    private void Cut(SimSilo victim, bool everywhere, bool bothWays)
    {
        bool mute = _random.Chance(0.5);
        world.Note($"{victim.Name} is cut off{(everywhere ? "" : " from some")}{(bothWays ? "" : mute ? ", it hears and is not heard" : ", it is heard and does not hear")}");
        foreach (SimSilo other in world.Silos.Where(other => other != victim && (everywhere || _random.Chance(0.4))))
        {
            if (bothWays || mute)
                world.Cut(victim, other);
            if (bothWays || !mute)
                world.Cut(other, victim);
        }

        if (everywhere && CanSpare(victim) && _random.Chance(0.4))
            world.After(_random.Between(100, 900) * 1000L, null, () => DeclareDeadIfSpare(victim));
        world.After(_random.Between(100, 2500) * 1000L, null, world.Heal);
    }

    /// <summary>
    /// Partitions the cluster in two. After a random delay, the majority declares the minority dead. No data may be lost if the majority
    /// had a copy of every shard.
    /// </summary>
    private void Split()
    {
        SimSilo[] live = [.. world.Silos.Where(silo => silo.Up && !silo.DeclaredDead)];
        if (live.Length < 3 || world.Doomed.Count > 0)
            return;
        int few = _random.Between(1, (live.Length - 1) / 2), from = _random.Below(live.Length), ms = _random.Between(50, 3 * world.Plan.Primary.ReplicaTimeoutMs);
        for (int i = 0; i < few; i++)
            world.Doomed.Add(live[(from + i) % live.Length]);
        if (!CanSpareTheDoomed())
        {
            world.Doomed.Clear();
            return;
        }

        world.Note($"the cluster is cut in two, {string.Join(", ", world.Doomed.Select(silo => silo.Name))} on the smaller side");
        world.Count("Split");
        foreach (SimSilo doomed in world.Doomed)
        {
            foreach (SimSilo other in live.Where(other => !world.Doomed.Contains(other)))
            {
                world.Cut(doomed, other);
                world.Cut(other, doomed);
            }
        }

        // The majority's decision may take effect during the partition or only after it heals.
        bool ends = _random.Chance(0.7), late = _random.Chance(0.5);
        SimSilo[] smaller = [.. world.Doomed];
        if (late)
            world.After(ms * 1000L, null, world.Repair);
        world.After((ms + (late ? _random.Below(world.Plan.Primary.ReplicaTimeoutMs / 3) : 0)) * 1000L, null, () =>
        {
            // In the meantime, another fault may have healed the network, or the majority may have lost a silo too.
            if (!ends || !world.Chaos || !smaller.All(world.Doomed.Contains) || !live.All(silo => silo.Up && !silo.DeclaredDead))
                return;
            ExpectSurvivors();
            foreach (SimSilo doomed in smaller)
                world.DeclareDead(doomed);
        });
        world.After((ms + (world.Plan.Primary.ReplicaTimeoutMs / 3) + _random.Between(1, 500)) * 1000L, null, world.Heal);
    }

    /// <summary>
    /// Returns whether every shard has a complete, healthy in-sync copy on the majority side. An unhealthy one is not enough, because a
    /// primary on the minority side may drop it for being silent.
    /// </summary>
    private bool CanSpareTheDoomed()
    {
        for (int shard = 0; shard < world.Plan.Shards; shard++)
        {
            ShardRecord current = world.Store.Current(shard);
            if (current.Primary is not { } primary || world.Find(primary.Silo)?.Slot(shard) is not { Primary: { } alive, Ghosts.Count: 0 } || alive.Core.Epoch != current.Epoch)
                return false;
            foreach (ShardRecord record in world.Store.MayLand(shard).Append(current))
            {
                if (!Survivors(record, shard, null).Any(silo => silo == alive.Silo || alive.Core.Links.Any(link => link.Silo == silo.Name && IsFresh(alive, link))))
                    return false;
            }
        }

        return true;
    }

    /// <summary>Asserts that the minority's actions during the partition did not cost the majority a shard.</summary>
    private void ExpectSurvivors()
    {
        for (int shard = 0; shard < world.Plan.Shards; shard++)
        {
            foreach (ShardRecord record in world.Store.MayLand(shard).Append(world.Store.Current(shard)))
            {
                if (!Survivors(record, shard, null).Any())
                    throw world.Violation($"Shard {shard}: while the cluster was cut in two its copies on the larger side were left out: {record}");
            }
        }
    }

    private static bool IsFresh(SimPrimary primary, PrimaryLink link) =>
        link.Phase == LinkPhase.Online && primary.Now.MonotonicMs - link.AcknowledgedAtMs < primary.Options.ReplicaTimeoutMs / 3;

    /// <summary>Temporarily multiplies the latency of all messages to a member.</summary>
    private void Slow(SimSilo victim)
    {
        int usual = victim.SlowFactor, ms = _random.Between(200, 2000);
        victim.SlowFactor = _random.Between(5, 60);
        victim.Trouble(world.NowMs + ms);
        world.Note($"{victim.Name} is {victim.SlowFactor} times as slow for {ms} ms");
        world.NoteCause(victim, "slow");
        world.After(ms * 1000L, null, () =>
        {
            world.NoteCause(victim, "was slow");
            victim.SlowFactor = world.Chaos ? usual : 1;
        });
    }

    /// <summary>Removes a running activation from the directory, so that another activation on the same silo takes its copy.</summary>
    private void Orphan(SimSilo victim)
    {
        foreach (Slot slot in victim.Slots.Where(slot => slot.Primary is not null))
        {
            world.Note($"{victim.Name} shard {slot.Shard}: the primary's activation is lost");
            world.Count("Orphan");
            slot.Orphan();
            world.Directory[slot.Shard] = null;
            world.After(_random.Between(1, 30) * 1000L, victim, slot.Activate);
        }
    }

    /// <summary>
    /// Declares a live primary dead, so that a member takes over. Either the new primary is isolated and the others still follow the old
    /// one, so that log tails diverge, or the old primary is isolated, so that two primaries run for a while.
    /// </summary>
    private void ForceTakeover(int shard)
    {
        ShardRecord record = world.Store.Current(shard);
        SimSilo? primary = record.Primary is { } name ? world.Find(name.Silo) : null;
        SimSilo[] members = [.. record.Members.Select(member => world.Find(member.Silo)).OfType<SimSilo>().Where(silo => silo.Up && !silo.DeclaredDead)];
        if (primary is not { Up: true, DeclaredDead: false } || members.Length == 0 || !CanSpare(primary))
            return;
        SimSilo usurper = _random.Pick(members);
        world.Note($"coup of {usurper.Name} against {primary.Name} over shard {shard}");
        world.Count("Coup");
        SimSilo lonely = _random.Chance(0.5) ? usurper : primary;
        CutOff(lonely);

        // The directory loses activations when silos join and leave.
        if (_random.Chance(0.2))
            primary.Slot(shard).Orphan();
        world.DeclareDead(primary);
        foreach (int delay in (int[])[60, 200, 400])
            world.After(delay * 1000L, usurper, usurper.Slot(shard).Activate);
        world.After(_random.Between(300, 1500) * 1000L, null, world.Heal);
    }

    /// <summary>Hands primaries over to members while other activity continues.</summary>
    private void HandOver(SimSilo source)
    {
        foreach (Slot slot in source.Slots.Where(slot => slot.Primary is { Core.Record.InSync.Length: > 1 }))
        {
            string receiver = _random.Pick(slot.Primary!.Core.Record.Members.ToArray()).Silo;
            world.Count("HandOver");
            world.Note($"{source.Name} shard {slot.Shard} is to be handed over to {receiver}");
            slot.Primary.HandOver(receiver);
            if (world.Plan.NemesisMs > 0 && _random.Chance(0.3))
                Disturb(_random.Chance(0.5) || world.Find(receiver) is not { } there ? source : there);
        }
    }

    /// <summary>Disrupts the sender or the receiver at a random point in a handover.</summary>
    private void Disturb(SimSilo victim)
    {
        int what = _random.Below(3), ms = _random.Between(50, 2000);
        world.After(_random.Below(60_000), null, () =>
        {
            if (!world.Chaos || !victim.Up || victim.DeclaredDead)
                return;
            if (what == 0 && CanSpare(victim))
                world.Crash(victim);
            else if (what == 1)
                Freeze(victim, ms);
            else
                Cut(victim, everywhere: true, bothWays: ms % 2 == 0);
        });
    }

    private void DeclareDeadIfSpare(SimSilo victim)
    {
        if (world.Chaos && victim.Up && CanSpare(victim))
            world.DeclareDead(victim);
    }

    /// <summary>Reactivates the replica's grain, which keeps the copy but ends the link.</summary>
    private static void ResetReplica(SimSilo victim)
    {
        foreach (Slot slot in victim.Slots)
        {
            if (slot.Replica is not { } replica)
                continue;
            replica.Vanish();
            slot.StartReplica();
        }
    }
}
