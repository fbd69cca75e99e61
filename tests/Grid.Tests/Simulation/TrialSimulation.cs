using Grid.Replication.Consensus;
using Grid.Replication.Layout;
using Grid.Replication.Primary;
using Grid.Replication.Records;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs the product's choice of replicas, moves and voters through the accidents of a deployment, and checks invariants U1 to U5 of
/// <c>placement.md</c>. A sync takes one round.
/// </summary>
internal sealed class TrialSimulation
{
    private const int Shards = 24;
    private const int Voters = 3;
    private const int Rounds = 20;

    private readonly SimRandom _random;
    private readonly int _replicas;
    private readonly Dictionary<string, LayoutSilo> _silos = [];
    private readonly Dictionary<string, Voter> _voters = [];
    private readonly ShardPresent[] _shards = new ShardPresent[Shards];
    private readonly MoveSchedule _moves = new();
    private VoterSet _set;
    private string _accident = "";
    private long _nowMs;

    public TrialSimulation(ulong seed)
    {
        _random = new SimRandom(seed);
        _replicas = _random.Between(1, 2);
        string first = Join(SiloTenure.Proven);
        _set = VoterSet.First(_random.NextGuid(), _voters[first]);
        for (int shard = 0; shard < Shards; shard++)
            _shards[shard] = new ShardPresent(shard, first, [first], [], null, DataBytes: 1);
        for (int more = _random.Between(0, 4); more > 0; more--)
            Join(SiloTenure.Proven);
    }

    private string[] Proven => Having(SiloTenure.Proven);

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        Action[] accidents = [FailedRelease, FailedRelease, Rollout, RestartFromDisk, SlowStart, ScaleIn];
        for (int step = 0; step < 4; step++)
        {
            foreach (string silo in _silos.Keys.ToArray())
                SetTenure(silo, SiloTenure.Proven);
            Settle();
            int[] shares = [.. _silos.Keys.Select(CopiesOn)];
            Check(shares.Max() - shares.Min() <= 1, $"U5: proven silos hold {string.Join(", ", shares)} copies");
            Action accident = _random.Pick(accidents);
            _accident = accident.Method.Name;
            accident();
        }
    }

    /// <summary>The release's silos fail together with a proven one, after another proven one may have failed.</summary>
    private void FailedRelease()
    {
        SiloTenure reached = _random.Chance(0.5) ? SiloTenure.Starting : SiloTenure.OnTrial;
        string[] release = [.. Enumerable.Range(0, _random.Between(1, 4)).Select(_ => Join(reached))];
        Settle();
        Check(_shards.All(shard => Proven.Contains(shard.Primary)), "U1: an unproven silo has taken a primary");
        if (Proven.Length > 2 && _random.Chance(0.5))
        {
            Crash([_random.Pick(Proven)]);
            Settle();
        }

        Check(Proven.Length <= _replicas || release.Sum(CopiesOn) == 0, "U1: an unproven silo holds copies that proven ones could hold");
        Crash(Proven.Length > 1 ? [.. release, _random.Pick(Proven)] : release);
    }

    /// <summary>Replaces every silo as soon as its successor has started, while a broken one is stuck in its start.</summary>
    private void Rollout()
    {
        string[] old = Proven;
        string stuck = Join(SiloTenure.Starting);
        foreach (string silo in old)
        {
            string successor = Join(SiloTenure.OnTrial);
            Leave(silo);
            Check(CopiesOn(successor) > 0, "U3: the remaining silos have taken all copies of a leaving one");
            Check(old.Length <= _replicas || CopiesOn(stuck) == 0, "U1: a starting silo holds copies that started ones could hold");
        }

        Crash([stuck]);
    }

    private void RestartFromDisk()
    {
        string silo = _random.Pick(Proven);
        int copies = CopiesOn(silo);
        _silos[silo] = _silos[silo] with { Returns = true };
        foreach (SiloTenure tenure in (SiloTenure[])[SiloTenure.Starting, SiloTenure.OnTrial])
        {
            SetTenure(silo, tenure);
            Settle();
            Check(CopiesOn(silo) == copies, $"U4: a silo that restored {copies} copies has {CopiesOn(silo)}");
        }

        _silos[silo] = _silos[silo] with { Returns = false };
    }

    /// <summary>A silo that received copies for lack of others gives them up when better silos have joined.</summary>
    private void SlowStart()
    {
        string slow = Join(SiloTenure.Starting);
        Settle();
        while (Proven.Length <= _replicas)
            Join(SiloTenure.Proven);
        Settle();
        Check(CopiesOn(slow) == 0, "U1: a starting silo keeps copies that proven ones could hold");
        Crash([slow]);
    }

    private void ScaleIn()
    {
        string[] starting = [Join(SiloTenure.Starting), Join(SiloTenure.Starting)];
        while (Proven.Length > 1 && _random.Chance(0.7))
            Leave(_random.Pick(Proven));
        Crash(starting);
    }

    private string Join(SiloTenure tenure)
    {
        string silo = $"{_random.Below(1000):000}-{_voters.Count}";
        _silos[silo] = new LayoutSilo(silo, Zone: "", Weight: 100, Draining: false) { Tenure = tenure };

        // A voter in a zone without one would be preferred.
        _voters[silo] = new Voter(_random.NextGuid(), silo, tenure == SiloTenure.Proven ? "old" : silo);
        return silo;
    }

    private void Leave(string silo)
    {
        _silos[silo] = _silos[silo] with { Draining = true, Leaving = true };
        Settle();
        int wanted = Math.Min(_replicas + 1, _silos.Count - 1);
        Check(_shards.All(shard => shard.InSync.Count(other => other != silo) >= wanted), "U3: a drain has not finished");
        Crash([silo]);
        Settle();
    }

    private void Crash(string[] silos)
    {
        foreach (string silo in silos)
            _silos.Remove(silo);
        foreach (ShardPresent shard in _shards)
        {
            string[] left = [.. shard.InSync.Except(silos)];
            Check(left.Length > 0, $"U1: shard {shard.Shard} is lost");
            _shards[shard.Shard] = shard with { Primary = left.Contains(shard.Primary) ? shard.Primary : left[0], InSync = left };
        }

        if (_set.Voters.Count(voter => _silos.ContainsKey(voter.Address)) < _set.Majority)
            _set = _set.Renewed(_voters[_silos.Keys.First()]);
    }

    private void Settle()
    {
        for (int round = 0; round < Rounds; round++)
        {
            _nowMs += 1000;
            foreach (ShardPresent shard in _shards)
                _shards[shard.Shard] = FillVacancies(shard);
            TrialLayout trial = TrialLayout.Select(_silos.Values, _shards, _replicas);
            IReadOnlyList<(ShardPresent, ShardStep)> steps =
                _moves.Next(_shards, _replicas, trial.Silos, trial.MayBalance, movesMax: Shards, _nowMs, out _);
            foreach ((ShardPresent shard, ShardStep step) in steps)
                _shards[shard.Shard] = Take(shard, step);
            ChangeVoters();
            if (round > 0 && _moves.Left == 0)
                return;
        }
    }

    private ShardPresent FillVacancies(ShardPresent shard)
    {
        ReplicaTargets targets = new(shard.Shard, shard.Primary, new LinkTable()) { TenureOf = silo => _silos[silo].Tenure };
        targets.Avoid(_silos.Keys.Where(silo => _silos[silo].Draining));
        CopyName[] members = [.. shard.InSync.Select(static silo => new CopyName(silo, Guid.Empty))];
        ShardRecord record = ShardRecord.Fresh(shard.Shard, Guid.Empty, Guid.Empty)
            .WithPrimary(new CopyName(shard.Primary, Guid.Empty), epoch: 1, members, Guid.Empty);
        return shard with { InSync = [shard.Primary, .. targets.Choose([.. _silos.Keys], record, _replicas)] };
    }

    /// <summary>A primary adds the wanted replicas, and drops the others as far as enough remain.</summary>
    private ShardPresent Take(ShardPresent shard, ShardStep step)
    {
        string primary = step.HandOverTo ?? shard.Primary;
        IReadOnlyCollection<string> wanted = step.Want ?? shard.Wanted ?? [];
        List<string> copies = [.. shard.InSync.Union(wanted)];
        foreach (string unwanted in copies.Except([primary, .. wanted]).ToArray().TakeWhile(_ => copies.Count > _replicas + 1))
            copies.Remove(unwanted);
        return shard with { Primary = primary, InSync = copies, Wanted = step.HandOverTo is null ? wanted : null };
    }

    private void ChangeVoters()
    {
        Voter[] able = [.. _silos.Values.Where(static silo => !silo.Leaving).Select(silo => _voters[silo.Silo])];
        if (VoterPlan.Next(_set, VoterPlan.Admit(_set, able, TenureOf, Voters), [], Voters) is not { } next)
            return;
        Voter[] added = [.. next.Except(_set.Voters)];
        bool isDisplaced = _set.Voters.Except(next).Any(voter => able.Contains(voter) && TenureOf(voter) == SiloTenure.Proven);
        Check(!isDisplaced || Array.TrueForAll(added, voter => TenureOf(voter) == SiloTenure.Proven), "U2: an unproven silo has taken a vote");
        _set = _set.Next(next);
        int starting = next.Count(voter => able.Contains(voter) && TenureOf(voter) == SiloTenure.Starting);
        bool isAnyAdded = Array.Exists(added, voter => TenureOf(voter) == SiloTenure.Starting);
        Check(!isAnyAdded || starting < _set.Majority, "U2: starting silos have become a quorum");
    }

    private SiloTenure TenureOf(Voter voter) => _silos[voter.Address].Tenure;

    private string[] Having(SiloTenure tenure) => [.. _silos.Keys.Where(silo => _silos[silo].Tenure == tenure)];

    private void SetTenure(string silo, SiloTenure tenure) => _silos[silo] = _silos[silo] with { Tenure = tenure };

    private int CopiesOn(string silo) => _shards.Count(shard => shard.InSync.Contains(silo));

    private void Check(bool holds, string violation)
    {
        if (!holds)
            throw new SimulationException($"{violation}, in {_accident} with {_replicas} replicas.");
    }
}
