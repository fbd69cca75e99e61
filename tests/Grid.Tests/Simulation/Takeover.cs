using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Takeover;

namespace Grid.Tests.Simulation;

/// <summary>
/// An activation of a shard's grain on one silo. It reads the shard record, polls the copies, and takes the shard over if the takeover plan
/// selects this silo.
/// </summary>
internal sealed class Takeover(Slot slot, Action over)
{
    private const int MaxFlushMs = 1000;

    private readonly World _world = slot.Silo.World;
    private readonly List<PolledCopy> _polled = [];
    private bool _decided;

    public void Begin() => _world.Store.Read(slot.Silo, slot.Shard, Poll);

    private void Poll(ShardRecord record)
    {
        // A real silo polls only the in-sync set. The other runs poll every silo, which some mutants need.
        IEnumerable<string> inSync = record.InSync.Select(static copy => copy.Silo);
        string[] alive = [.. slot.Silo.Control is null ? slot.Silo.Working : inSync.Where(slot.Silo.Working.Contains)];
        int silent = alive.Length;
        foreach (SimSilo silo in alive.Select(_world.Find).OfType<SimSilo>())
        {
            _world.Announce(slot.Silo, silo, () =>
            {
                PolledCopy answer = Answer(silo.Slot(slot.Shard));
                _world.Announce(silo, slot.Silo, () =>
                {
                    _polled.Add(answer);
                    if (--silent == 0 || TakeoverPlan.KnowsEnough(record, _polled))
                        Decide(record);
                });
            });
        }

        _world.After(200_000 + _world.ExtraTimeoutUs, slot.Silo, () => Decide(record));
    }

    /// <summary>Returns a silo's response to a poll for its copy.</summary>
    public static PolledCopy Answer(Slot there)
    {
        ShardCopy? copy = there.Copy;
        CopyState state = copy?.State ?? CopyState.Empty;
        if (there.Silo.World.Plan.Broken.HasFlag(RuntimeBug.AdoptsLoadingCopy) && there.Coming is { } coming)
        {
            copy = coming;
            state = CopyState.Complete;
        }

        return copy is null
            ? new PolledCopy(new CopyName(there.Silo.Name, Guid.Empty), state, default, EpochSeen: 0, Reigns: false)
            : new PolledCopy(copy.Name, state, copy.Position, copy.EpochSeen, there.Primary is not null, there.Surrendered, RecordVersionSeen: copy.RecordVersionSeen)
            {
                RestoredFrom = copy.RestoredFrom,
                Lineage = copy.Lineage,
            };
    }

    private void Decide(ShardRecord record)
    {
        if (_decided)
            return;
        _decided = true;
        ShardRecord shown = record;
        if (_world.Plan.Broken.HasFlag(RuntimeBug.AdoptsAnyCopy))
            shown = record with { InSync = [.. record.InSync.Union(_polled.Select(copy => copy.Name))] };
        else if (_world.Plan.Broken.HasFlag(RuntimeBug.AdoptsLoadingCopy))
            shown = record with { InSync = [.. record.InSync.Union(_polled.Select(copy => copy.Name).Where(name => _world.Find(name.Silo)?.Slot(slot.Shard).Coming?.Name == name))] };
        IEnumerable<string> alive = slot.Silo.Alive;
        HashSet<string> active = slot.Silo.Active;
        if (_world.Plan.Broken.HasFlag(RuntimeBug.TakesOverFromLivePrimary))
            active = [.. active.Where(silo => silo != record.Primary?.Silo)];
        TakeoverPlan plan = TakeoverPlan.Decide(shown, _polled, [.. alive], active, slot.Silo.Suspended);
        if (_world.Plan.Broken.HasFlag(RuntimeBug.VoidsGrantsOfTheLost) && _polled.Exists(copy => copy.Name == record.Primary))
            plan = plan with { EndedEpoch = record.Epoch };
        if (_world.Plan.Broken.HasFlag(RuntimeBug.ForgetsTheSilent))
            plan = plan with { InSync = [.. plan.InSync.Where(member => _polled.Exists(copy => copy.Name == member))] };
        _world.Note($"{slot.Silo.Name} shard {slot.Shard}: {plan.Verdict} {plan.Silo} ({plan.Reason})");
        if (plan.Verdict == TakeoverVerdict.Reigned)
            _world.Directory[slot.Shard] = _world.Find(plan.Silo);
        if (plan.Verdict == TakeoverVerdict.Unavailable && _world.Plan.Broken.HasFlag(RuntimeBug.CreatesWhenUnavailable) && slot.Primary is null)
        {
            Create(record);
            return;
        }

        if (plan.Verdict is not (TakeoverVerdict.Create or TakeoverVerdict.Adopt) || slot.Primary is not null)
        {
            over();
            return;
        }

        if (plan.Silo != slot.Silo.Name)
        {
            over();
            if (_world.Find(plan.Silo) is { } other)
                _world.Announce(slot.Silo, other, other.Slot(slot.Shard).Activate);
            return;
        }

        // The silo's view can change before a deferred adoption, so the decision is checked now.
        if (plan is { BeginsAnew: false, Verdict: TakeoverVerdict.Adopt })
            _world.Oracles[slot.Shard].OnTakeover(slot.Silo, record, _polled);
        if (plan.BeginsAnew)
            RestartEmpty(record, plan);
        else if (plan.Verdict == TakeoverVerdict.Create)
            Create(record);
        else if (_world.Plan.HasPairs && slot.Replica is { } replica)
            replica.TakeOverInFrame(() => Adopt(record, plan));
        else
            Adopt(record, plan);
    }

    private void Create(ShardRecord record)
    {
        ShardCopy copy = MakeComplete(record.Lineage);
        CopyName name = copy.Name;
        long token = copy.TakeOwnership();
        slot.Coming = copy;
        TakeoverPlan plan = new(TakeoverVerdict.Create, slot.Silo.Name, name, record.Epoch + 1, [], "the first term");
        ShardRecord next = record.WithPrimary(name, plan.Epoch, [], _world.Random.NextGuid());
        Write(record, next with { Unwritten = _world.Plan.BootstrapMs > 0 && record.Epoch == 0 }, copy, token, plan);
    }

    private void RestartEmpty(ShardRecord record, TakeoverPlan plan) =>
        _world.After(slot.Silo.UntilUs(TakeoverPlan.WaitBeforeAnewMs(_world.Plan.Primary.LeaseMs, _world.Plan.Primary.ReplicaTimeoutMs)), slot.Silo, () => Recreate(record, plan));

    private void Recreate(ShardRecord record, TakeoverPlan plan)
    {
        Guid lineage = _world.Random.NextGuid();
        ShardCopy copy = MakeComplete(lineage);
        CopyName name = copy.Name;
        copy.Observe(plan.Epoch, 0);
        long token = copy.TakeOwnership();
        slot.Coming = copy;
        Write(record, record.WithFirstPrimary(name, plan.Epoch, lineage, _world.Random.NextGuid()), copy, token, plan);
    }

    private ShardCopy MakeComplete(Guid lineage)
    {
        ShardCopy copy = slot.Silo.MakeCopy(slot.Shard, _world.Random.NextGuid());
        copy.State = CopyState.Complete;
        copy.Lineage = lineage;
        return copy;
    }

    private void Adopt(ShardRecord record, TakeoverPlan plan)
    {
        ShardCopy? copy = slot.Copy?.Name == plan.Copy ? slot.Copy : null;
        if (_world.Plan.Broken.HasFlag(RuntimeBug.AdoptsLoadingCopy) && slot.Coming?.Name == plan.Copy)
        {
            copy = slot.Coming;
            copy.State = CopyState.Complete;
        }

        if (copy is null)
        {
            over();
            return;
        }

        long token = slot.Hosted is { } hosted ? hosted.TakeOver(plan)!.Value : copy.TakeOwnership();
        if (!_world.Plan.Broken.HasFlag(RuntimeBug.GrantsWhileTakingOver))
            copy.Observe(plan.Epoch, 0);
        slot.Retire();
        long epoch = _world.Plan.Broken.HasFlag(RuntimeBug.ReusesEpoch) ? Math.Max(record.Epoch, copy.History.LastEpoch + 1) : plan.Epoch;
        if (plan.Survivor is not null)
            _world.Count("SurvivorAdopted");
        long end = copy.Log.EndOffset;
        long flushesUntilMs = _world.NowMs + MaxFlushMs;
        if (plan.NeedsFlush(record))
            slot.Silo.Disk?.Persist(slot.Shard);
        WriteWhenFlushed();

        void WriteWhenFlushed()
        {
            if (plan.NeedsFlush(record) && copy.Persisted >= 0 && copy.Persisted < end && _world.NowMs < flushesUntilMs)
            {
                _world.After(2000, slot.Silo, WriteWhenFlushed);
                return;
            }

            TimeSpan age = TimeSpan.FromMilliseconds(_world.NowMs);
            ShardRecord next = (plan with { Epoch = epoch }).Adopt(record, _world.Random.NextGuid(), age, isFlushed: copy.Persisted >= end);
            Write(record, next, copy, token, plan);
        }
    }

    private void Write(ShardRecord before, ShardRecord proposed, ShardCopy copy, long token, TakeoverPlan plan)
    {
        _world.Touch(slot.Shard);
        bool early = _world.Plan.Broken.HasFlag(RuntimeBug.ServesBeforeRecord) && slot.Copy == copy;
        if (early)
            BeginTerm(copy, token, proposed);
        _world.Store.CompareAndSet(slot.Silo, proposed, before.Nonce, () => slot.Silo.Up, (outcome, _) =>
        {
            _world.Touch(slot.Shard);
            slot.Coming = null;
            if (early)
                return;
            if (outcome != RecordOutcome.Written || !copy.IsOwnedBy(token))
            {
                over();
                if (plan.Verdict == TakeoverVerdict.Create)
                    copy.Dispose();
                else if (copy.IsOwnedBy(token))
                    slot.StartReplica();
                return;
            }

            if (slot.Copy != copy)
            {
                slot.Replica?.Vanish();
                slot.Replica = null;
                slot.Copy?.Dispose();
                slot.Copy = copy;
            }

            long leftMs = plan.WaitMs(copy, _world.Plan.Primary.LeaseMs, _world.Now(slot.Silo).MonotonicMs);
            if (leftMs > 0 && !_world.Plan.Broken.HasFlag(RuntimeBug.IgnoresOwnGrant))
                _world.After(slot.Silo.UntilUs(leftMs), slot.Silo, () => BeginTerm(copy, token, proposed));
            else
                BeginTerm(copy, token, proposed);
        });
    }

    /// <summary>Begins the term, after the previous primary's lease has expired.</summary>
    private void BeginTerm(ShardCopy copy, long token, ShardRecord record)
    {
        _world.Touch(slot.Shard);
        over();
        if (!copy.IsOwnedBy(token) || slot.Copy != copy)
            return;
        _world.Directory[slot.Shard] = slot.Silo;
        slot.Primary = new SimPrimary(slot, copy, token, record);
        slot.Primary.Start();
    }
}
