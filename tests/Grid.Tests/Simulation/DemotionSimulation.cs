using Grid.Replication.Demotion;

namespace Grid.Tests.Simulation;

/// <summary>
/// Runs the demotion policies of a cluster through a series of conditions, with noisy delays and late reports, and checks invariants D1
/// to D4. One step is one window.
/// </summary>
internal sealed class DemotionSimulation
{
    private const int ThresholdMs = 50;
    private const int ProbationWindows = 6;
    private const int GraceWindows = 20;
    private const int ConditionWindows = 18;

    /// <summary>The time in which a change passes through the histories and the reports.</summary>
    private const int ReactionWindows = 10;

    private readonly SimRandom _random;
    private readonly List<Member> _members = [];
    private Condition _condition;
    private int _window;
    private int _delayMs;
    private int _windowsWithTwo;

    public DemotionSimulation(ulong seed)
    {
        _random = new SimRandom(seed);
        for (int count = _random.Between(3, 7); _members.Count < count;)
            _members.Add(new Member($"s{_members.Count}"));
        Victim = _random.Pick(_members);
        Partner = _random.Pick(_members.Where(member => member != Victim).ToArray());
    }

    private enum Condition
    {
        Healthy,
        Overload,
        SlowDisks,
        FartherZone,
        SlowLink,
        RarePauses,
        FullSync,
        Join,
        Delay,
        Stutter,
        SlowDisk,
        TwoSlowSilos,
    }

    private Member Victim { get; }

    private Member Partner { get; }

    private bool IsAnyDemoted => _members.Exists(static member => member.IsDemoted);

    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Run()
    {
        RunHarmless(Condition.Healthy, GraceWindows);
        for (int demotions = 0; demotions < 3;)
        {
            Condition condition = _random.Pick(Enum.GetValues<Condition>());
            _delayMs = _random.Between(80, 900);
            if (condition == Condition.TwoSlowSilos)
            {
                RunTwoSlowSilos();
                return;
            }

            if (condition is Condition.Delay or Condition.Stutter or Condition.SlowDisk)
                RunDemotion(condition, ProbationWindows << demotions++);
            else
                RunHarmless(condition, condition == Condition.Join ? GraceWindows - ReactionWindows : ConditionWindows);
            RunHarmless(Condition.Healthy, ReactionWindows);
        }
    }

    private void RunHarmless(Condition condition, int windows)
    {
        if (condition == Condition.Join)
            _members.Add(new Member($"s{_members.Count}"));
        Advance(condition, windows, () => Require(!IsAnyDemoted, "D1: a silo is demoted without a reason"));
    }

    private void RunDemotion(Condition condition, int probationWindows)
    {
        DemotionCause cause = condition == Condition.SlowDisk ? DemotionCause.Disk : DemotionCause.Responses;
        Advance(condition, ReactionWindows);
        Advance(condition, ConditionWindows, () => Require(Victim.Policy.Report.Cause == cause, "D2: the slow silo is not demoted"));
        if (_random.Chance(0.2))
        {
            _members.Add(new Member($"s{_members.Count}"));
            Advance(Condition.Healthy, GraceWindows, () => Require(!IsAnyDemoted, "D4: a demotion outlasts a change of the cluster"));
            return;
        }

        Advance(Condition.Healthy, probationWindows, () => Require(Victim.IsDemoted, "D4: the probation ends early"));
        Advance(Condition.Healthy, ReactionWindows);
        Require(!IsAnyDemoted, "D4: the probation does not end");
    }

    private void RunTwoSlowSilos()
    {
        Advance(Condition.TwoSlowSilos, ConditionWindows);
        Require(Victim.IsDemoted || Partner.IsDemoted, "D2: neither slow silo is demoted");
    }

    private void Advance(Condition condition, int windows, Action? check = null)
    {
        _condition = condition;
        for (int i = 0; i < windows; i++)
        {
            _window++;
            _members.ForEach(EndWindow);
            _windowsWithTwo = _members.Count(static member => member.IsDemoted) > 1 ? _windowsWithTwo + 1 : 0;
            Require(_windowsWithTwo <= 2, "D3: two silos stay demoted");
            check?.Invoke();
        }
    }

    private void EndWindow(Member member)
    {
        Member[] peers = [.. _members.Where(peer => peer != member)];
        foreach (Member peer in peers)
            member.Delays.MeterOf(peer.Name).Record(_random.Between(1, 3) + ExtraDelayMs(member, peer));
        member.Delays.EndWindow([.. _members.Select(static alive => alive.Name)], ThresholdMs);
        DemotionInputs inputs = new()
        {
            IsAllowed = true,
            ThresholdMs = ThresholdMs,
            ProbationMs = ProbationWindows * DemotionPolicy.WindowMs,
            GraceMs = GraceWindows * DemotionPolicy.WindowMs,
            Peers = peers.ToDictionary(static peer => peer.Name, peer => _random.Chance(0.5) ? peer.Policy.Report : peer.PreviousReport),
            IsSyncing = _condition == Condition.FullSync && member == Victim,
            DiskMs = DiskMs(member),
        };
        member.PreviousReport = member.Policy.Report;
        member.Policy.EndWindow(inputs, (long)_window * DemotionPolicy.WindowMs);
    }

    private int ExtraDelayMs(Member from, Member to) => _condition switch
    {
        Condition.Overload => _random.Between(_delayMs, 2 * _delayMs),
        _ when from != Victim && to != Victim => 0,
        Condition.FartherZone => 15,
        Condition.SlowLink when from == Partner || to == Partner => _delayMs,
        Condition.RarePauses when _window % 3 == 0 => _delayMs,

        // A pause delays the silo's own calls only if they are in flight.
        Condition.Stutter when _window % 5 > 0 && (to == Victim || _random.Chance(0.5)) => _delayMs,
        Condition.Delay or Condition.FullSync or Condition.Join or Condition.TwoSlowSilos => _delayMs,
        _ => 0,
    };

    private int DiskMs(Member member) => _condition switch
    {
        Condition.SlowDisks => _random.Between(_delayMs, 2 * _delayMs),
        Condition.SlowDisk when member == Victim => _delayMs,
        Condition.TwoSlowSilos when member == Partner => _delayMs,
        _ => _random.Between(0, 8),
    };

    private void Require(bool holds, string broken)
    {
        if (holds)
            return;
        string reports = string.Join('\n', _members.Select(static member => $"{member.Name}: {member.Policy.Report}"));
        throw new SimulationException($"Invariant {broken}, in window {_window} ({_condition} of {Victim.Name})\n{reports}");
    }

    private sealed class Member(string name)
    {
        public string Name => name;

        public PeerDelays Delays { get; } = new();

        public DemotionPolicy Policy => field ??= new DemotionPolicy(name, Delays);

        public SlownessReport PreviousReport { get; set; }

        public bool IsDemoted => Policy.Report.IsDemoted;
    }
}
