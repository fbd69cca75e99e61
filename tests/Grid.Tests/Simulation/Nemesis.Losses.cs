using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>Injects the loss of a shard's copies, and silo shutdowns.</content>
internal sealed partial class Nemesis
{
    /// <summary>Crashes a shard's first primary, or falsely declares it dead, before the shard has any write or replica.</summary>
    private void LoseFirst(int shard)
    {
        if (world.Store.Current(shard) is not { Unwritten: true, Primary: { } primary } || world.Find(primary.Silo) is not { Up: true, DeclaredDead: false } victim || !CanSpare(victim))
            return;
        world.Count("FirstLost");
        switch (_random.Below(4))
        {
            case 0:
                Freeze(victim, _random.Between(100, 3000));
                world.DeclareDead(victim);
                break;
            case 1:
                Cut(victim, everywhere: true, bothWays: _random.Chance(0.5));
                world.After(_random.Between(100, 900) * 1000L, null, () => DeclareDeadIfSpare(victim));
                break;
            default:
                world.Crash(victim);
                break;
        }
    }

    /// <summary>
    /// Destroys a shard's in-sync copies in one of four ways: all at once; after a member has fallen behind, which leaves a stale copy; all
    /// except an isolated primary that keeps serving and is declared dead later; or all except a member on a silo that is about to shut
    /// down.
    /// </summary>
    private void Lose(int shard)
    {
        ShardRecord record = world.Store.Current(shard);
        if (record.Epoch == 0 || IsLost(world, shard) || world.Doomed.Count > 0)
            return;
        SimSilo[] members = [.. record.Members.Select(member => world.Find(member.Silo)).OfType<SimSilo>()];
        SimSilo? primary = record.Primary is { } name ? world.Find(name.Silo) : null;
        int timeoutMs = world.Plan.Primary.ReplicaTimeoutMs;
        bool isAlone = _random.Chance(world.Plan.LossAlone);
        if (members.Length > 0 && _random.Chance(world.Plan.LossSeeming))
        {
            SimSilo left = _random.Pick(members);
            TakeAway(shard, except: left);
            ShutDown(left, _random.Between(2000, 4000));
            return;
        }

        if (!isAlone && members.Length > 0 && _random.Chance(0.5))
        {
            CutOff(_random.Pick(members));
            world.After(_random.Between(timeoutMs, 3 * timeoutMs) * 1000L, null, () => TakeAway(shard, except: null));
        }
        else if (isAlone && primary is { Up: true, DeclaredDead: false })
        {
            CutOff(primary);
            TakeAway(shard, except: primary);
            world.After(_random.Between(1200, 1800) * 1000L, null, () =>
            {
                if (world.Chaos)
                    world.DeclareDead(primary);
            });
            world.After(_random.Between(3000, 4500) * 1000L, null, world.Heal);
            return;
        }
        else
        {
            TakeAway(shard, except: null);
        }

        world.After(3500L * timeoutMs, null, world.Heal);
    }

    /// <summary>Kills some silos, often all, or cuts their power. No copy is spared, because data on disk is recovered.</summary>
    private void LosePower()
    {
        if (world.Doomed.Count > 0)
            return;
        SimSilo[] running = [.. world.Silos.Where(silo => silo.Up)];
        int count = _random.Chance(0.5) ? running.Length : _random.Between(1, Math.Max(1, running.Length));
        int from = _random.Below(Math.Max(1, running.Length)), withinUs = _random.Chance(0.5) ? 1 : 300_000;
        bool losesPower = !_random.Chance(world.Plan.KillShare);
        world.Count($"{(losesPower ? "PowerLostBy" : "Killed")}{(count == running.Length ? "All" : "Some")}");
        for (int i = 0; i < count; i++)
        {
            SimSilo victim = running[(from + i) % running.Length];
            world.After(_random.Below(withinUs), null, () => world.Reset(victim, losesPower));
        }
    }

    private void CutOff(SimSilo lonely)
    {
        foreach (SimSilo other in world.Silos.Where(other => other != lonely))
        {
            world.Cut(lonely, other);
            world.Cut(other, lonely);
        }
    }

    /// <summary>Crashes every silo that holds a copy that the shard record may list.</summary>
    private void TakeAway(int shard, SimSilo? except)
    {
        if (!world.Chaos || world.Doomed.Count > 0)
            return;
        world.Count("Loss");
        CopyName[] named = [.. world.Store.MayLand(shard).Append(world.Store.Current(shard)).SelectMany(record => record.InSync).Distinct()];
        world.Note($"shard {shard} loses {string.Join(", ", named)}{(except is null ? "" : $", but for {except.Name}")}");
        foreach (SimSilo victim in named.Select(copy => world.Find(copy.Silo)).OfType<SimSilo>().Distinct().Where(silo => silo != except && !silo.DeclaredDead))
            world.Crash(victim);
    }

    /// <summary>
    /// Shuts a silo down quickly. Its primaries are removed from the directory but keep running for a while, and its copies respond until
    /// the end. New primaries exclude the silo.
    /// </summary>
    private void Leave(SimSilo victim)
    {
        if (victim.Up && !victim.DeclaredDead && CanSpare(victim))
            ShutDown(victim, _random.Between(100, 1500));
    }

    /// <summary>Completes a shutdown after the given time, or cancels it if a shard would lose its last copy.</summary>
    private void ShutDown(SimSilo victim, int ms)
    {
        if (victim.Leaves)
            return;
        world.Note($"{victim.Name} shuts down");
        world.Count("Leave");
        victim.Leaves = true;
        world.AnnounceMembership();
        foreach (Slot slot in victim.Slots.Where(slot => slot.Primary is not null))
        {
            slot.Orphan();
            world.Directory[slot.Shard] = null;
        }

        world.After(ms * 1000L, null, () =>
        {
            victim.Leaves = false;
            if (world.Chaos && !victim.DeclaredDead && CanSpare(victim))
                world.Crash(victim);
            else
                world.AnnounceMembership();
        });
    }
}
