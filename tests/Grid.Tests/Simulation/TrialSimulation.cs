using Grid.Replication.Consensus;
using Grid.Replication.Layout;
using Grid.Tests.Simulation.Placement;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs a <see cref="PlacementModel"/> and the product's choice of voters through the accidents of a deployment and through combined
/// faults, and checks the invariants of <c>placement.md</c>.
/// </summary>
internal sealed class TrialSimulation
{
    private const int Voters = 3;
    private const int BootstrapMs = 8000;

    private readonly SimRandom _random;
    private readonly int _replicas;
    private readonly int _zones;
    private readonly PlacementModel _model;
    private readonly Dictionary<string, Voter> _voters = [];
    private VoterSet _set;
    private string _accident = "";

    public TrialSimulation(ulong seed)
    {
        const string First = "500-0";
        _random = new SimRandom(seed);
        _replicas = _random.Between(1, 2);
        _zones = _random.Chance(0.5) ? 0 : _random.Between(2, 4);
        _model = new PlacementModel(_random, _replicas, First, NextZone(), BootstrapMs);
        _voters[First] = new Voter(_random.NextGuid(), First, "old");
        _set = VoterSet.First(_random.NextGuid(), _voters[First]);
        for (int more = _random.Between(0, 5); more > 0; more--)
            Join(SiloTenure.Proven);
    }

    private string[] Proven => [.. _model.Silos.Where(static silo => silo.Tenure == SiloTenure.Proven).Select(static silo => silo.Name)];

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        Action[] accidents = [FailedRelease, FailedRelease, Rollout, RestartFromDisk, SlowStart, ScaleIn, CrashWhileFull];
        for (int step = 0; step < 4; step++)
        {
            _model.EndFaults();
            for (int tick = 0; tick < 2 * PlacementModel.SettleTicks && _model.WhyNotSettled() is not null; tick++)
                Tick();
            Check(_model.WhyNotSettled() is null, $"U5: {_model.WhyNotSettled()}");
            Action accident = step % 2 == 0 ? _random.Pick(accidents) : CombinedFaults;
            _accident = accident.Method.Name;
            accident();
        }
    }

    /// <summary>Faults accumulate while silos come and go. The model checks each lasting state.</summary>
    private void CombinedFaults()
    {
        for (int round = 0; round < 3; round++)
        {
            for (int events = _random.Between(1, 4); events > 0; events--)
            {
                _random.Pick<Action>([_model.DrawFault, _model.DrawFault, _model.DrawFault, Grow, Shrink, Suspend])();
                Run(ticks: _random.Below(8));
            }

            Run(PlacementModel.SettleTicks + _random.Below(20));
        }
    }

    private void Grow() => _model[Join(SiloTenure.Starting)].KeepsTenure = false;

    private void Shrink()
    {
        string silo = _random.Pick([.. _model.Silos]).Name;
        if (_random.Chance(0.3) && _model.Silos.Count(static other => other.CapacityBytes == ModelSilo.AmpleBytes) > _replicas + 3)
            Leave(silo);
        else if (_model.Shards.All(shard => shard.InSync.Any(other => other != silo && _model.IsReachable(other))))
            Crash([silo]);
    }

    private void Suspend()
    {
        string silo = _random.Pick([.. _model.Silos]).Name;
        _model.SetReachable(silo, isReachable: false);
        for (int ticks = _random.Between(1, 20); ticks > 0; ticks--)
            _model.Tick();
        _model.SetReachable(silo, isReachable: true);
    }

    /// <summary>The release's silos fail together with a proven one, after another proven one may have failed.</summary>
    private void FailedRelease()
    {
        SiloTenure reached = _random.Chance(0.5) ? SiloTenure.Starting : SiloTenure.OnTrial;
        string[] release = [.. Enumerable.Range(0, _random.Between(1, 4)).Select(_ => Join(reached))];
        Settle();
        Check(_model.Shards.All(shard => Proven.Contains(shard.Primary)), "U1: an unproven silo has taken a primary");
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
            Drain(silo);
            Check(_zones > 0 || CopiesOn(successor) > 0, "U3: the remaining silos have taken all copies of a leaving one");
            Check(old.Length <= _replicas || CopiesOn(stuck) == 0, "U1: a starting silo holds copies that started ones could hold");
            Crash([silo]);
            Settle();
        }

        Crash([stuck]);
    }

    private void RestartFromDisk()
    {
        string silo = _random.Pick(Proven);
        int copies = CopiesOn(silo);
        _model[silo].Returns = true;
        _model[silo].KeepsTenure = true;
        Join(SiloTenure.Proven);
        foreach (SiloTenure tenure in (SiloTenure[])[SiloTenure.Starting, SiloTenure.OnTrial])
        {
            _model[silo].Tenure = tenure;
            Settle();
            Check(_zones > 0 || CopiesOn(silo) == copies, $"U4: a silo that restored {copies} copies has {CopiesOn(silo)}");
            Check(CopiesOn(silo) == 0 || Proven.All(other => _zones > 0 || CopiesOn(other) > 0), "U5: an unproven silo stops balancing");
        }

        _model[silo].Returns = false;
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

    /// <summary>A silo fails before the rebalancer can relieve another one.</summary>
    private void CrashWhileFull()
    {
        _model.FillMemory(_random.Pick(Proven));
        if (Proven.Length > 1)
            Crash([_random.Pick(Proven)]);
        Settle();
    }

    private void ScaleIn()
    {
        string[] starting = [Join(SiloTenure.Starting), Join(SiloTenure.Starting)];
        while (Proven.Length > 1 && _random.Chance(0.7))
            Leave(_random.Pick(Proven));
        Crash(starting);
    }

    private string NextZone() => _zones == 0 ? "" : $"zone-{_random.Below(_zones)}";

    private string Join(SiloTenure tenure)
    {
        string silo = $"{_random.Below(1000):000}-{_voters.Count}";
        ModelSilo joined = _model.Join(silo, NextZone());
        joined.Tenure = tenure;
        joined.KeepsTenure = true;

        // A voter in a zone without one would be preferred.
        _voters[silo] = new Voter(_random.NextGuid(), silo, tenure == SiloTenure.Proven ? "old" : silo);
        return silo;
    }

    private void Leave(string silo)
    {
        Drain(silo);
        Crash([silo]);
        Settle();
    }

    private void Drain(string silo)
    {
        _model[silo].IsLeaving = true;
        Settle();
        int wanted = Math.Min(_replicas + 1, _model.Standings.Staying.Count);
        Check(_model.Shards.All(shard => shard.Holders.Count(other => other != silo) >= wanted), "U3: a drain has not finished");
    }

    private void Crash(string[] silos)
    {
        foreach (string silo in silos)
            _model.Remove(silo);
        Check(_model.LostShards.Count == 0, "U1: shards are lost");
        if (CountMissingVoters() > _set.Voters.Length - _set.Majority)
            _set = _set.Renewed(_voters[_model.Silos.First().Name]);
    }

    private void Settle()
    {
        Tick();
        for (int tick = 0; !_model.IsIdle; tick++)
        {
            Check(tick < 2 * PlacementModel.SettleTicks, "S2: the copies keep moving");
            Tick();
        }
    }

    private void Run(int ticks)
    {
        for (int tick = 0; tick < ticks; tick++)
            Tick();
    }

    /// <summary>A new silo waits for the voters exactly while the set is about to grow or lacks a member, and not for ever.</summary>
    private void Tick()
    {
        _model.Tick();
        int missing = CountMissingVoters();
        int before = _set.Voters.Length;
        bool waits = RolloutCheck.FindVoterObstacle(_set, missing, Voters, _model.Standings, waitedMs: 0) is not null;
        Check(RolloutCheck.FindVoterObstacle(_set, missing, Voters, _model.Standings, waitedMs: 60_000) is null, "S5: a wait never ends");
        ChangeVoters();
        Check(waits == (missing > 0 || _set.Voters.Length > before), $"S5: a new silo {(waits ? "waits" : "does not wait")} for voters");
    }

    private int CountMissingVoters() => _set.Voters.Count(voter => !_model.IsReachable(voter.Address));

    private void ChangeVoters()
    {
        Voter[] able = [.. _model.Silos.Where(static silo => !silo.IsLeaving).Select(silo => _voters[silo.Name])];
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

    private SiloTenure TenureOf(Voter voter) => _model[voter.Address].Tenure;

    private int CopiesOn(string silo) => _model.CopiesOn(silo);

    private void Check(bool holds, string violation)
    {
        if (!holds)
            throw _model.Violation($"{violation}, in {_accident}");
    }
}
