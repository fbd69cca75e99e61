using Grid.Replication.Demotion;

namespace Grid.Tests.Simulation;

/// <summary>Runs a <see cref="DemotionCluster"/> through a series of conditions, and checks invariants D1 to D5.</summary>
internal sealed class DemotionSimulation
{
    private const int ConditionWindows = 18;

    /// <summary>The time in which a change passes through the histories and the reports.</summary>
    private const int ReactionWindows = 10;

    /// <summary>The time after which the delays of one silo no longer excuse those of another.</summary>
    private const int RecoveryWindows = 35;

    private readonly SimRandom _random;
    private readonly DemotionCluster _cluster;
    private readonly DemotionCluster.Member _victim;
    private readonly DemotionCluster.Member _partner;
    private string _condition = "";
    private int _windowsWithTwo;
    private int _demotions;
    private bool _wasDemoted;

    public DemotionSimulation(ulong seed)
    {
        _random = new SimRandom(seed);
        _cluster = new DemotionCluster(_random);
        for (int count = _random.Between(3, 6); count > 0; count--)
            _cluster.Join();
        _victim = _random.Pick(_cluster.Members);
        _partner = _random.Pick(_cluster.Members.FindAll(member => member != _victim));
    }

    private bool IsAnyDemoted => _cluster.Members.Exists(static member => member.IsDemoted);

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        Action[] harmless = [Overload, SlowDisks, FartherZone, SlowLink, RarePauses, OnePause, PausesInTurn, StallsInTurn, FullSync, Join];
        Action[] harmful = [Delay, SlowDisk, Pauses, Pauses, Pauses, DiskStalls, RepeatedSuspensions];
        foreach (Action condition in (Action[])[_random.Pick(harmless), _random.Pick(harmful), _random.Pick(harmful), TwoSlowSilos])
        {
            _cluster.Repair();
            ExpectNoDemotion(RecoveryWindows);
            _condition = condition.Method.Name;
            condition();
        }
    }

    private void Overload()
    {
        int delayMs = NextDelayMs();
        _cluster.ExtraDelayMs = (_, _) => _random.Between(delayMs, 2 * delayMs);
        ExpectNoDemotion();
    }

    private void SlowDisks()
    {
        int delayMs = NextDelayMs();
        _cluster.Members.ForEach(member => member.FlushMs = _random.Between(delayMs, delayMs * 3 / 2));
        ExpectNoDemotion();
    }

    private void FartherZone()
    {
        DelayVictim(15);
        ExpectNoDemotion();
    }

    private void SlowLink()
    {
        int delayMs = NextDelayMs();
        _cluster.ExtraDelayMs = (from, to) => (from, to) == (_victim, _partner) || (from, to) == (_partner, _victim) ? delayMs : 0;
        ExpectNoDemotion();
    }

    private void RarePauses()
    {
        _victim.Pauses = NextPattern(_random.Between(700, 1200), percent: _random.Between(4, 7));
        ExpectNoDemotion(_victim.Pauses.WindowsOf(periods: 6));
    }

    private void OnePause()
    {
        _victim.Pauses = NextPattern(_random.Between(1000, 25_000), percent: 1);
        ExpectNoDemotion(30);
    }

    private void PausesInTurn() => InTurn(static (member, pattern) => member.Pauses = pattern);

    private void StallsInTurn() => InTurn(static (member, pattern) => member.DiskStalls = pattern);

    private void InTurn(Action<DemotionCluster.Member, PausePattern> apply)
    {
        const int TurnMs = 2000;
        int pauseMs = _random.Between(800, 1200);
        foreach ((int index, DemotionCluster.Member member) in _cluster.Members.Index())
            apply(member, new PausePattern(_cluster.NowMs + (index * TurnMs), pauseMs, _cluster.Members.Count * TurnMs));
        ExpectNoDemotion(60);
    }

    private void FullSync()
    {
        _victim.IsSyncing = true;
        DelayVictim(NextDelayMs());
        ExpectNoDemotion();
    }

    private void Join()
    {
        _cluster.Join();
        DelayVictim(NextDelayMs());
        ExpectNoDemotion(DemotionCluster.GraceWindows - ReactionWindows);
    }

    private void Delay()
    {
        DelayVictim(NextDelayMs());
        ExpectDemotion(ReactionWindows, ConditionWindows, DemotionCause.Responses);
    }

    private void SlowDisk()
    {
        _victim.FlushMs = NextDelayMs();
        ExpectDemotion(ReactionWindows, ConditionWindows, DemotionCause.Disk);
    }

    private void Pauses()
    {
        int pauseMs = _random.Between(400, 800) << _random.Between(0, 3);
        _victim.Pauses = NextPattern(pauseMs, percent: _random.Between(25, 85));
        ExpectDemotion(_victim.Pauses, cause: null);
    }

    private void DiskStalls()
    {
        _victim.DiskStalls = NextPattern(_random.Between(300, 3000), percent: _random.Between(20, 85));
        ExpectDemotion(_victim.DiskStalls, DemotionCause.Disk);
    }

    /// <summary>The pauses take too little time to count, and the silo is always catching up.</summary>
    private void RepeatedSuspensions()
    {
        _victim.IsSyncing = true;
        _victim.Pauses = NextPattern(2000, percent: _random.Between(5, 9));
        ExpectDemotion(_victim.Pauses, DemotionCause.Suspensions);
    }

    private void TwoSlowSilos()
    {
        DelayVictim(NextDelayMs());
        Advance(_random.Between(0, 2));
        _partner.FlushMs = NextDelayMs();
        Advance(ConditionWindows);
        Require(_victim.IsDemoted || _partner.IsDemoted, "D2: neither slow silo is demoted");
    }

    private int NextDelayMs() => _random.Between(80, 900);

    private PausePattern NextPattern(int pauseMs, int percent) =>
        new(_cluster.NowMs + _random.Below(1000), pauseMs, pauseMs * 100 / percent);

    private void DelayVictim(int delayMs) => _cluster.ExtraDelayMs = (from, to) => from == _victim || to == _victim ? delayMs : 0;

    private void ExpectNoDemotion(int windows = ConditionWindows) =>
        Advance(windows, () => Require(!IsAnyDemoted, "D1: a silo is demoted without a reason"));

    /// <summary>The probation may have to double a few times before it outlasts a period.</summary>
    private void ExpectDemotion(PausePattern pattern, DemotionCause? cause) =>
        ExpectDemotion(ReactionWindows + pattern.WindowsOf(periods: 7), pattern.WindowsOf(periods: 3), cause, pattern.WindowsOf(1));

    private void ExpectDemotion(int withinWindows, int forWindows, DemotionCause? cause, int periodWindows = 0)
    {
        Advance(withinWindows);
        Advance(forWindows, () => Require(_victim.IsDemoted, "D2: the slow silo is not demoted"));
        Require(cause is null || cause == _victim.Policy.Report.Cause, "D2: the cause is wrong");
        _cluster.Repair();
        if (_random.Chance(0.2))
        {
            _cluster.Join();
            Advance(DemotionCluster.GraceWindows, () => Require(!IsAnyDemoted, "D4: a demotion outlasts a change of the cluster"));
            return;
        }

        int probationWindows = DemotionCluster.ProbationWindows << Math.Min(_demotions - 1, 4);
        Advance(probationWindows - periodWindows, () => Require(_victim.IsDemoted, "D4: the probation ends early"));
        Advance(periodWindows + ReactionWindows);
        Require(!IsAnyDemoted, "D4: the probation does not end");
        _victim.Pauses = new PausePattern(_cluster.NowMs, PauseMs: 300, PeriodMs: int.MaxValue);
        Advance(ReactionWindows, () => Require(!IsAnyDemoted, "D5: one brief pause demotes a reinstated silo"));
    }

    private void Advance(int windows, Action? check = null)
    {
        for (int i = 0; i < windows; i++)
        {
            _cluster.RunWindow();
            _demotions += _victim.IsDemoted && !_wasDemoted ? 1 : 0;
            _wasDemoted = _victim.IsDemoted;
            _windowsWithTwo = _cluster.Members.Count(static member => member.IsDemoted) > 1 ? _windowsWithTwo + 1 : 0;
            Require(_windowsWithTwo <= 2, "D3: two silos stay demoted");
            check?.Invoke();
        }
    }

    private void Require(bool holds, string broken)
    {
        if (holds)
            return;
        string reports = string.Join('\n', _cluster.Members.Select(static member => $"{member.Name}: {member.Policy.Report}"));
        string condition = $"{_condition} of {_victim.Name} {_victim.Pauses ?? _victim.DiskStalls}";
        throw new SimulationException($"Invariant {broken}, at {_cluster.NowMs} ms ({condition})\n{reports}");
    }
}
