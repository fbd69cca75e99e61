using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <content>
/// Pauses and partitions in which the silos themselves decide who is suspended and who dies. One fault at a time, so that the right
/// decision is known.
/// </content>
internal sealed partial class Nemesis
{
    private long _quietFromMs;

    private void Interrupt()
    {
        if (world.NowMs < _quietFromMs || !IsHealthy())
            return;
        SimPlan plan = world.Plan;
        int ms = _random.Chance(0.3) ? plan.SuspendMs + plan.MaxPauseMs + 600 : _random.Between(plan.SuspendMs / 2, plan.MaxPauseMs - 1);
        _quietFromMs = world.NowMs + ms + (2 * plan.SuspendMs);
        int from = _random.Below(plan.Silos);
        SimSilo[] order = [.. world.Silos.Skip(from), .. world.Silos.Take(from)];
        switch (_random.Below(5))
        {
            case 0 or 1:
                Pause(order[0], ms);
                break;
            case 2:
                PauseAll(order, ms);
                break;
            default:
                Partition(order[..(plan.Silos / 2)], order[(plan.Silos / 2)..], ms);
                break;
        }
    }

    /// <summary>Partitions a primary until it has been replaced, so that the writes that it has applied meanwhile are rolled back.</summary>
    private void DeposePrimary()
    {
        if (world.NowMs < _quietFromMs || !IsHealthy() || world.Store.Current(0).Primary is not { } primary)
            return;
        int ms = _random.Between(2 * world.Plan.SuspendMs, 3 * world.Plan.SuspendMs);
        _quietFromMs = world.NowMs + ms + world.Plan.SuspendMs;
        Partition([world.Find(primary.Silo)!], [.. world.Silos.Where(silo => silo.Name != primary.Silo)], ms);
    }

    /// <summary>Whether all silos know each other, none is suspended, and every shard has all its copies.</summary>
    private bool IsHealthy() =>
        world.Silos.All(silo => silo is { Up: true, DeclaredDead: false } && !world.Suspensions.Current.Contains(silo.Name)
            && world.Silos.All(other => silo.Active.Contains(other.Name)))
        && Enumerable.Range(0, world.Plan.Shards).All(shard => world.Store.MayLand(shard).Length == 0
            && Survivors(world.Store.Current(shard), shard, null).Count() > world.Plan.Primary.Replicas);

    private void Pause(SimSilo victim, int ms)
    {
        world.Note($"{victim.Name} pauses for {ms} ms");
        world.Suspensions.Expect([victim], ms);
        victim.Freeze(ms);
        if (ms > world.Plan.MaxPauseMs)
            world.After(world.Plan.MaxPauseMs * 1000L, null, () => ExpectFailover(victim));
        world.After((ms * 1000L) - 1, null, () =>
        {
            foreach (Slot slot in victim.Slots)
            {
                ShardRecord record = world.Store.Current(slot.Shard);
                if (slot.Primary is { } primary && record.Epoch > primary.Core.Epoch && ms > world.Plan.Primary.LeaseMs + 50)
                    primary.ExpectNoAppends();
            }
        });
    }

    /// <summary>The shards must have moved long before the silo can be declared dead.</summary>
    private void ExpectFailover(SimSilo paused)
    {
        foreach (Slot slot in paused.Slots.Where(slot => world.Store.Current(slot.Shard).Primary?.Silo == paused.Name))
            throw world.Violation($"Invariant 15: shard {slot.Shard} still waits for {paused.Name}, which is paused");
    }

    /// <summary>The host of all silos sleeps. They stop and continue at almost the same time, so none has a reason to suspect another.</summary>
    private void PauseAll(SimSilo[] all, int ms)
    {
        world.Note($"all silos pause for {ms} ms");
        world.Suspensions.Expect(all, ms, isTolerated: true);
        foreach (SimSilo silo in all)
        {
            // The silo that stops last has unanswered heartbeats, and continues first.
            int lateMs = _random.Below(world.Plan.SuspendMs / 5);
            world.After(lateMs * 1000L, null, () => silo.Freeze(ms - (2 * lateMs)));
        }
    }

    private void Partition(SimSilo[] smaller, SimSilo[] larger, int ms)
    {
        world.Note($"{string.Join(", ", smaller.Select(silo => silo.Name))} are partitioned from the others for {ms} ms");
        world.Suspensions.IsPartitioned = true;
        world.Suspensions.Expect(smaller, ms);
        foreach (SimSilo one in smaller)
        {
            foreach (SimSilo other in larger)
            {
                world.Cut(one, other);
                world.Cut(other, one);
            }
        }

        world.After(ms * 1000L, null, world.Heal);
    }
}
