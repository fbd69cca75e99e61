using Grid.Replication.Demotion;

namespace Grid.Tests.Simulation;

/// <summary>Periodic pauses of a process or a disk.</summary>
internal sealed record PausePattern(long StartMs, int PauseMs, int PeriodMs)
{
    /// <summary>Returns the earliest time without a pause, from the given time on.</summary>
    public long RunsAt(long atMs) => atMs < StartMs ? atMs : atMs + Math.Max(0, PauseMs - ((atMs - StartMs) % PeriodMs));

    public int WindowsOf(int periods) => (periods * PeriodMs / DemotionPolicy.WindowMs) + 1;
}

/// <summary>Feeds the product's meters and demotion policies with simulated heartbeats, calls, flushes and late reports.</summary>
internal sealed class DemotionCluster(SimRandom random)
{
    public const int ProbationWindows = 6;
    public const int GraceWindows = 20;

    private const int ThresholdMs = 50;
    private const int HeartbeatMs = 250;
    private const int SuspendMs = 1300;
    private const int FlushGapMs = 40;

    private readonly PriorityQueue<(Member Member, Action Action), long> _events = new();
    private readonly bool _isBusy = random.Chance(0.5);

    public List<Member> Members { get; } = [];

    public long NowMs { get; private set; }

    /// <summary>Returns the added round trip between two silos.</summary>
    public Func<Member, Member, int>? ExtraDelayMs { get; set; }

    public void Join()
    {
        Member member = new($"s{Members.Count}", () => NowMs);
        Members.Add(member);
        Schedule(member, NowMs + random.Below(HeartbeatMs), () => SendRound(member));
        Flush(member);
    }

    /// <summary>Ends all faults, and waits for a pause that has begun.</summary>
    public void Repair()
    {
        RunUntil(Members.Max(member => (member.Pauses ?? member.DiskStalls)?.RunsAt(NowMs) ?? NowMs));
        ExtraDelayMs = null;
        foreach (Member member in Members)
        {
            member.Pauses = null;
            member.DiskStalls = null;
            member.FlushMs = 0;
            member.IsSyncing = false;
        }
    }

    public void RunWindow() => RunUntil(NowMs + DemotionPolicy.WindowMs);

    private void RunUntil(long endMs)
    {
        while (_events.TryPeek(out _, out long atMs) && atMs <= endMs)
        {
            NowMs = atMs;
            (Member member, Action action) = _events.Dequeue();
            long runsAtMs = member.Pauses?.RunsAt(atMs) ?? atMs;
            if (runsAtMs > atMs)
                Schedule(member, runsAtMs, action);
            else
                action();
        }

        NowMs = endMs;
    }

    private void Schedule(Member member, long atMs, Action action) => _events.Enqueue((member, action), atMs);

    private void SendRound(Member member)
    {
        Call(member, HeartbeatMs);
        if (_isBusy)
            Schedule(member, NowMs + random.Below(HeartbeatMs), () => Call(member, samplePeriodMs: 0));
        if (NowMs >= member.WindowEndsMs)
            EndWindow(member);
        long dueMs = NowMs + HeartbeatMs;
        Schedule(member, dueMs, () =>
        {
            member.WasSuspended |= NowMs - dueMs >= SuspendMs;
            SendRound(member);
        });
    }

    private void Call(Member from, int samplePeriodMs)
    {
        long sentMs = NowMs;
        foreach (Member to in Members.Where(member => member != from))
        {
            long arrivesMs = sentMs + random.Between(1, 3) + (ExtraDelayMs?.Invoke(from, to) ?? 0);
            long answersMs = to.Pauses?.RunsAt(arrivesMs) ?? arrivesMs;
            Schedule(from, answersMs, () => from.Delays.MeterOf(to.Name).Record(NowMs - sentMs, samplePeriodMs));
        }
    }

    private void Flush(Member member)
    {
        member.Flushes.OnRequested();
        member.Flushes.OnFlushStarted();
        long endsMs = NowMs + random.Between(0, 8) + member.FlushMs;
        Schedule(member, member.DiskStalls?.RunsAt(endsMs) ?? endsMs, () =>
        {
            member.Flushes.OnFlushEnded();
            Schedule(member, NowMs + FlushGapMs, () => Flush(member));
        });
    }

    private void EndWindow(Member member)
    {
        string? demoted = Members.Find(static one => one.IsDemoted)?.Name;
        member.Delays.EndWindow(Members.ConvertAll(static alive => alive.Name), demoted, ThresholdMs);
        DemotionInputs inputs = new()
        {
            IsAllowed = true,
            ThresholdMs = ThresholdMs,
            ProbationMs = ProbationWindows * DemotionPolicy.WindowMs,
            GraceMs = GraceWindows * DemotionPolicy.WindowMs,
            Peers = Members.Where(peer => peer != member)
                .ToDictionary(static peer => peer.Name, peer => random.Chance(0.5) ? peer.Policy.Report : peer.PreviousReport),
            IsSyncing = member.IsSyncing,
            Disk = member.Flushes.EndWindow(),
            SuspendedAfterMs = member.WasSuspended ? SuspendMs : null,
        };
        member.WasSuspended = false;
        member.WindowEndsMs = NowMs + DemotionPolicy.WindowMs;
        member.PreviousReport = member.Policy.Report;
        member.Policy.EndWindow(inputs, NowMs);
    }

    internal sealed class Member(string name, Func<long> readMs)
    {
        public string Name => name;

        public PeerDelays Delays { get; } = new(readMs);

        public FlushMeter Flushes { get; } = new(readMs) { LateMs = ThresholdMs };

        public DemotionPolicy Policy => field ??= new DemotionPolicy(name, Delays);

        public bool IsDemoted => Policy.Report.IsDemoted;

        public SlownessReport PreviousReport { get; set; }

        public long WindowEndsMs { get; set; }

        public bool WasSuspended { get; set; }

        public PausePattern? Pauses { get; set; }

        public PausePattern? DiskStalls { get; set; }

        /// <summary>The added duration of every flush.</summary>
        public int FlushMs { get; set; }

        public bool IsSyncing { get; set; }
    }
}
