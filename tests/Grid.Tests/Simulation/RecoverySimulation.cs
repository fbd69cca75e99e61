using Grid.Replication.Consensus;

using Process = Grid.Tests.Simulation.RecoveryCluster.Process;

namespace Grid.Tests.Simulation;

/// <summary>Runs a <see cref="RecoveryCluster"/> through one accident, and checks invariants H1 to H4 of <c>cache-recovery.md</c>.</summary>
internal sealed class RecoverySimulation
{
    private const int HealSeconds = 45;

    private readonly SimRandom _random;
    private readonly bool _isDeclared;
    private readonly RecoveryCluster _cluster;
    private readonly Dictionary<long, long> _highestEpochs = [];
    private string _accident = "";

    public RecoverySimulation(ulong seed)
    {
        _random = new SimRandom(seed);
        _isDeclared = _random.Chance(0.6);
        _cluster = new RecoveryCluster(_random, _isDeclared);
        _cluster.Bootstrap();
        for (int more = _random.Between(1, 5); more > 0; more--)
            _cluster.Add();
    }

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        RunFor(10);
        Action[] accidents = [Crashes, CrashLoop, LostMachines, Partition, Partition, Partition, PartitionWithCrashes, BrokenSurge];
        Action accident = _random.Pick(accidents);
        _accident = accident.Method.Name;
        accident();
    }

    private void Crashes()
    {
        foreach (Process process in PickSome())
            Restart(process, afterSeconds: _random.Between(0, 2));
        ExpectHealing();
    }

    /// <summary>The new processes are never up at the same time.</summary>
    private void CrashLoop()
    {
        Process[] crashed = PickSome();
        _cluster.Processes.RemoveAll(crashed.Contains);
        foreach (Process process in crashed)
        {
            Process successor = _cluster.Start(process.Address);
            RunFor(2);
            if (successor.Store is null)
                _cluster.Processes.Remove(successor);
        }

        RunFor(HealSeconds);
        Check(_cluster.Processes.TrueForAll(_cluster.Serves), "H3: the survivors do not serve");
    }

    private void LostMachines()
    {
        bool stayListed = _random.Chance(0.5);
        foreach (Process process in PickSome())
        {
            _cluster.Processes.Remove(process);
            _cluster.Sides.Remove(process.Address);
            if (!stayListed)
                _cluster.Listed.Remove(process.Address);
            _cluster.Add();
        }

        if (_isDeclared)
            ExpectHealing();
        else
            RunFor(HealSeconds);
    }

    /// <summary>The orchestrator is on side 1. It replaces the instances of side 2, and may remove them from DNS.</summary>
    private void Partition()
    {
        Process[] far = Split();
        bool stayListed = _random.Chance(0.5);
        _cluster.Rejects = _random.Chance(0.3);
        _cluster.SideWithoutDns = !_cluster.Rejects && _random.Chance(0.3) ? 2 : null;
        RunFor(_random.Between(0, 20));
        foreach (Process process in _random.Chance(0.8) ? far : [])
        {
            if (!stayListed)
                _cluster.Listed.Remove(process.Address);
            _cluster.Add(side: 1);
        }

        RunFor(HealSeconds);
        Heal();
    }

    /// <summary>A member of side 2 continues with new voters, while those that side 1 knows are replaced within its reach.</summary>
    private void PartitionWithCrashes()
    {
        VoterSet known = _cluster.Processes[0].Store!.Set;
        Process[] far = Split();
        RunFor(20);
        foreach (Process process in far.Where(process => known.Voters.Contains(process.Voter) || _random.Chance(0.2)))
        {
            _cluster.Sides[process.Address] = 1;
            Restart(process, afterSeconds: 0);
            RunFor(_random.Between(0, 20));
        }

        RunFor(HealSeconds);
    }

    private void BrokenSurge()
    {
        for (int broken = _random.Between(1, 8); broken > 0; broken--)
            _cluster.Processes.Remove(_cluster.Add());
        for (int second = 0; second < HealSeconds; second++)
        {
            RunFor(1);
            Check(_cluster.Processes.TrueForAll(_cluster.Serves), "H4: processes that fail to start have stopped a healthy one");
        }
    }

    private Process[] Split()
    {
        Process[] far = PickSome();
        foreach (Process process in _cluster.Processes)
            _cluster.Sides[process.Address] = far.Contains(process) ? 2 : 1;
        return far;
    }

    private void Heal()
    {
        foreach (string address in _cluster.Sides.Keys.ToArray())
            _cluster.Sides[address] = 0;
        _cluster.SideWithoutDns = null;
        ExpectHealing();
    }

    /// <summary>Returns at least one process, and not all.</summary>
    private Process[] PickSome() =>
        [.. _cluster.Processes.OrderBy(_ => _random.Next()).Take(_random.Between(1, _cluster.Processes.Count - 1))];

    private void Restart(Process process, int afterSeconds)
    {
        _cluster.Processes.Remove(process);
        RunFor(afterSeconds);
        _cluster.Start(process.Address);
    }

    private void ExpectHealing()
    {
        RunFor(HealSeconds);
        Check(_cluster.Processes.TrueForAll(_cluster.Serves), "H3: a process does not serve");
    }

    private void RunFor(int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            _cluster.Tick();
            Process[] serving = [.. _cluster.Processes.Where(_cluster.Serves)];
            Check(serving.DistinctBy(static process => process.Store!.Lineage).Count() <= 1, "H1: two clusters serve");
            foreach (Process process in serving)
            {
                long lineage = process.Store!.Lineage;
                Check(_highestEpochs.All(other => other.Key == lineage || other.Value < process.Epoch), "H2: an epoch has not risen");
                _highestEpochs[lineage] = Math.Max(_highestEpochs.GetValueOrDefault(lineage), process.Epoch);
            }
        }
    }

    private void Check(bool holds, string violation)
    {
        if (!holds)
            throw new SimulationException($"{violation} at second {_cluster.Second} of {_accident} (declared: {_isDeclared}).");
    }
}
