using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;

namespace Grid.Tests.Simulation;

/// <summary>
/// Simulates an operator who accepts data loss for shards that have no reachable in-sync copy. Like the operator's grain, it polls every
/// silo, waits for one lease period, polls again, and writes the new shard record.
/// </summary>
internal sealed class Operator(World world)
{
    private const int AnswerUs = 300_000;
    private const int MarginMs = 100;

    private readonly SimRandom _random = world.Random;

    /// <summary>Checks every shard periodically, including during the calm phase.</summary>
    public void Begin() => world.After(_random.Between(150, 600) * 1000L, null, () =>
    {
        Begin();
        SimSilo[] active = [.. world.Silos.Where(silo => silo.Up && !silo.DeclaredDead)];
        for (int shard = 0; shard < world.Plan.Shards && active.Length > 0; shard++)
        {
            if (Makes(RuntimeBug.AcceptsLossOfLiveCopies) || (Nemesis.IsLost(world, shard) && IsSure() && !HasZombies(world.Store.Current(shard))))
                Poll(_random.Pick(active), shard, before: null);
        }
    });

    /// <summary>
    /// Returns whether silos that were declared dead may still be granting each other leases. Before accepting a loss, the operator must
    /// ensure that no two members of one in-sync set are running. The protocol handles a single survivor.
    /// </summary>
    private bool HasZombies(ShardRecord record) => record.InSync.Length > 1 && record.InSync.Any(member => world.Find(member.Silo) is not null);

    /// <summary>
    /// Returns whether the loss is certain. Data on disk may come back, so with disks the operator waits until every silo is up.
    /// </summary>
    private bool IsSure() => world.Plan.FlushMs == 0 || world.Silos.All(silo => silo.Up && !silo.DeclaredDead && silo.Alive.Count == world.Silos.Count);

    private void Poll(SimSilo at, int shard, ShardRecord? before) => world.Store.Read(at, shard, record =>
    {
        if (before is not null && before.Nonce != record.Nonce)
            return;
        Dictionary<string, PolledCopy?> answers = [];
        foreach (SimSilo silo in at.Alive.Order(StringComparer.Ordinal).Select(world.Find).OfType<SimSilo>())
        {
            world.Announce(at, silo, () =>
            {
                PolledCopy answer = Takeover.Answer(silo.Slot(shard));
                world.Announce(silo, at, () => answers[silo.Name] = answer.Name.CopyId == Guid.Empty ? null : answer);
            });
        }

        world.After(AnswerUs, at, () => Decide(at, shard, record, answers, isFirst: before is null));
    });

    private void Decide(SimSilo at, int shard, ShardRecord record, Dictionary<string, PolledCopy?> answers, bool isFirst)
    {
        ShardRecord shown = Makes(RuntimeBug.AcceptsLossOfLiveCopies) ? record with { InSync = [] } : record;
        LossPlan plan = LossPlan.Decide(shown, answers, at.Alive);
        world.Note($"{at.Name} shard {shard}: the loss of {record} {(plan.Obstacle is null ? $"may be accepted, the best copy that is left is {plan.Best?.Name}" : $"is not accepted, {plan.Obstacle}")}");
        if (plan.Obstacle is not null)
            return;
        int waitMs = Math.Max(world.Plan.Primary.LeaseMs, world.Plan.Primary.ReplicaTimeoutMs) + MarginMs;
        if (isFirst && !Makes(RuntimeBug.AcceptsLossAtOnce))
            world.After(waitMs * 1000L, at, () => Poll(at, shard, record));
        else if ((plan.Best?.Name ?? MakeEmpty(at, shard, plan.Epoch - 1)) is { } copy)
            Accept(at, record, copy, plan);
    }

    private void Accept(SimSilo at, ShardRecord record, CopyName copy, LossPlan plan)
    {
        ShardRecord next = plan.Next(record, copy, Makes(RuntimeBug.KeepsLineageAfterLoss) ? record.Lineage : _random.NextGuid(), _random.NextGuid());
        world.Store.CompareAndSet(at, next, record.Nonce, () => at.Up, (_, _) => world.Place(record.Shard));
    }

    /// <summary>Creates an empty copy, which counts as complete, for a shard that has no surviving copy.</summary>
    private CopyName? MakeEmpty(SimSilo at, int shard, long epochSeen)
    {
        Slot slot = at.Slot(shard);
        if (slot.Primary is not null || slot.Coming is not null || slot.Copy is { State: not CopyState.Empty })
            return null;
        slot.Retire();
        slot.Copy?.Dispose();
        slot.Copy = at.MakeCopy(shard, _random.NextGuid());
        slot.Copy.State = CopyState.Complete;
        slot.Copy.Observe(epochSeen, 0);
        return slot.Copy.Name;
    }

    private bool Makes(RuntimeBug bug) => world.Plan.Broken.HasFlag(bug);
}
