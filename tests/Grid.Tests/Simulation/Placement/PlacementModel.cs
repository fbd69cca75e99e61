using Grid.Node.Copies;
using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Grid.Replication.Primary;

namespace Grid.Tests.Simulation.Placement;

/// <summary>
/// Runs the product's standings, demotions, planner, in-sync sets and readiness on modeled silos and shards. Each tick asserts the
/// invariants of <see cref="PlacementChecks"/>. A silo's name identifies one process.
/// </summary>
internal sealed class PlacementModel
{
    public const int ShardCount = 12;

    /// <summary>The cluster must have settled after this many ticks without a change of a silo, even while faults last.</summary>
    public const int SettleTicks = 45;

    private const int TickMs = 1000;
    private const int RebalanceDelayMs = 2000;
    private const int AwaitMs = 10_000;
    private const int MovesMax = 6;

    private readonly SimRandom _random;
    private readonly SortedDictionary<string, ModelSilo> _silos = new(StringComparer.Ordinal);
    private readonly MoveSchedule _moves = new();
    private readonly long _bootstrapAtMs;
    private SiloState[] _states = [];
    private long _membersChangedAtMs;
    private (bool Awaits, bool Balances) _mode;
    private int _stableTicks;
    private bool _isChanging = true;

    /// <summary>Starts a cluster of one proven silo, which creates the shards at once or after <paramref name="bootstrapMs"/>.</summary>
    public PlacementModel(SimRandom random, int replicas, string firstSilo, string zone, int bootstrapMs = 0)
    {
        _random = random;
        _bootstrapAtMs = NowMs + bootstrapMs;
        Options = new PrimaryOptions { Replicas = replicas, MinInSync = Math.Min(replicas, random.Below(2)) };
        Shards = [.. Enumerable.Range(0, ShardCount).Select(shard => new ModelShard(shard, this, random))];
        Join(firstSilo, zone).Tenure = SiloTenure.Proven;
        Bootstrap();
    }

    public PrimaryOptions Options { get; }

    public int Replicas => Options.Replicas;

    public int MinInSync => Options.MinInSync;

    public long NowMs { get; private set; } = TickMs;

    /// <summary>The standings at the last tick.</summary>
    public Standings Standings { get; private set; } = Standings.Healthy;

    public IReadOnlyList<ModelShard> Shards { get; }

    public IReadOnlyCollection<ModelSilo> Silos => _silos.Values;

    public IEnumerable<ModelSilo> Reachable => _silos.Values.Where(static silo => silo.IsReachable);

    /// <summary>The shards whose whole in-sync set has been removed.</summary>
    public IReadOnlyList<int> LostShards =>
        [.. Shards.Where(shard => shard.InSync.Length > 0 && !shard.InSync.Any(_silos.ContainsKey)).Select(static shard => shard.Number)];

    /// <summary>Whether the last tick left nothing to move, and no delay is running.</summary>
    public bool IsIdle => !_isChanging && (_mode.Balances || Reachable.Any(static silo => silo.IsLeaving));

    public ModelSilo this[string silo] => _silos[silo];

    public bool IsReachable(string silo) => _silos.GetValueOrDefault(silo) is { IsReachable: true };

    /// <summary>Returns a shard's in-sync set. A removed or unreachable silo leaves it with the next tick, if it can.</summary>
    public IReadOnlyList<string> InSync(int shard) => Shards[shard].InSync;

    /// <summary>Returns the silo of a shard's primary, or null if it has none.</summary>
    public string? PrimaryOf(int shard) => Shards[shard].Primary;

    public int CopiesOn(string silo) => Shards.Count(shard => shard.Holders.Contains(silo));

    /// <summary>Adds a starting silo, which the ticks put on trial and then prove.</summary>
    public ModelSilo Join(string silo, string zone)
    {
        _silos.Add(silo, new ModelSilo(silo, zone));
        Start(_silos[silo]);
        return _silos[silo];
    }

    /// <summary>Suspends a silo or ends its suspension. It keeps its copies.</summary>
    public void SetReachable(string silo, bool isReachable)
    {
        if (_silos[silo].IsReachable == isReachable)
            return;
        _silos[silo].IsReachable = isReachable;
        foreach (ModelShard shard in Shards.Where(_ => !isReachable))
            shard.Detach(silo, keepsCopy: true);
        OnMembersChanged();
    }

    /// <summary>Declares a silo dead, which ends its copies.</summary>
    public void Remove(string silo)
    {
        _silos.Remove(silo);
        foreach (ModelShard shard in Shards)
            shard.Detach(silo, keepsCopy: false);
        OnMembersChanged();
    }

    /// <summary>Continues a shard with an empty copy on a reachable silo.</summary>
    public void RestartEmpty(int shard, string silo)
    {
        Shards[shard].Create(silo);
        OnChanged();
    }

    /// <summary>Starts a fault on a reachable silo. It lasts until <see cref="EndFaults"/>.</summary>
    public void DrawFault()
    {
        if (Reachable.ToArray() is not { Length: > 0 } silos)
            return;
        ModelSilo silo = _random.Pick(silos);
        Action[] faults =
        [
            () => silo.IsSlow = true,
            () => silo.HasFailedDisk = true,
            () => silo.Leaks = true,
            () => FillMemory(silo.Name),
            () => silos.MaxBy(static one => one.Tenure)!.KeepsTenure = true,
            () => Return(silo),
        ];
        _random.Pick(faults)();
        OnChanged();
    }

    /// <summary>Leaves a silo so little memory that its copies nearly fill it, until <see cref="EndFaults"/>.</summary>
    public void FillMemory(string silo)
    {
        this[silo].CapacityBytes = (long)(Math.Max(CopiesOn(silo), 1) * ModelShard.Bytes / 0.93);
        OnChanged();
    }

    public void EndFaults()
    {
        foreach (ModelSilo silo in Silos)
        {
            silo.IsSlow = false;
            silo.HasFailedDisk = false;
            silo.Leaks = false;
            silo.KeepsTenure = false;
            silo.CapacityBytes = ModelSilo.AmpleBytes;
        }

        OnChanged();
    }

    /// <summary>Returns null if all possible copies exist, and the healthy silos are balanced and ready. Faults may be lasting.</summary>
    public string? WhyNotSettled() =>
        LostShards is { Count: > 0 } lost ? $"the shards {string.Join(", ", lost)} are lost"
        : Shards.FirstOrDefault(static shard => shard.Primary is null) is { } orphan ? $"shard {orphan.Number} has no primary"
        : !IsIdle || Silos.Any(IsAboutToChange) ? "the silos or their copies are still changing"
        : PlacementChecks.FindUnsettled(this);

    /// <summary>Runs one second.</summary>
    /// <exception cref="SimulationException">An invariant did not hold.</exception>
    public void Tick()
    {
        NowMs += TickMs;
        Bootstrap();
        UpdateStandings();
        foreach (ModelSilo silo in Reachable)
        {
            silo.AdvanceTenure(TickMs);
            bool hadHeap = silo.Report.Kind != DemotionKind.NoHeap;
            silo.Judge(this);
            PlacementChecks.CheckDemotion(this, silo, hadHeap);
        }

        UpdateStandings();
        bool awaits = NowMs - _membersChangedAtMs < AwaitMs && Silos.Any(static silo => !silo.IsReachable);
        bool isDelayed = NowMs - _membersChangedAtMs < RebalanceDelayMs || Reachable.Any(static silo => silo.IsLeaving);
        (bool, bool) mode = (awaits, !awaits && !isDelayed);
        _isChanging |= mode != _mode;
        _mode = mode;
        if (_isChanging)
            _isChanging = StepShards() | Rebalance();
        foreach (ModelSilo silo in Reachable.Where(static silo => !silo.IsReady))
            UpdateReadiness(silo);
        if (++_stableTicks == SettleTicks && (_isChanging ? "the copies keep moving" : PlacementChecks.FindUnsettled(this)) is { } problem)
            throw Violation($"S2: {problem}");
    }

    public SimulationException Violation(string broken)
    {
        IEnumerable<string> silos = Silos.Select(silo => $"{Standings[silo.Name].Reason} {Standings[silo.Name].State}");
        IEnumerable<string> shards = Shards.Select(static shard =>
            $"{shard.Number}: on {string.Join(' ', shard.Holders)}; in sync {string.Join(' ', shard.InSync)}");
        string state = string.Join('\n', silos.Concat(shards));
        return new SimulationException($"Invariant {broken}, at {NowMs} ms with {Replicas} replicas and MinInSync {MinInSync}\n{state}");
    }

    private static bool IsAboutToChange(ModelSilo silo) => silo.IsReachable
        && ((silo.Tenure != SiloTenure.Proven && !silo.KeepsTenure)
            || (silo.Report.IsDemoted && silo is { IsSlow: false, HasFailedDisk: false, Leaks: false }));

    private void OnChanged()
    {
        _isChanging = true;
        _stableTicks = 0;
    }

    private void OnMembersChanged()
    {
        _membersChangedAtMs = NowMs;
        OnChanged();
    }

    private void Bootstrap()
    {
        if (NowMs < _bootstrapAtMs || Shards[0].InSync.Length > 0)
            return;
        foreach (ModelShard shard in Shards)
            RestartEmpty(shard.Number, Reachable.MinBy(static silo => silo.Tenure)!.Name);
    }

    private void Start(ModelSilo silo)
    {
        silo.Tenure = SiloTenure.Starting;
        silo.IsReady = false;
        silo.Readiness = new InitialCopiesReadiness(() => ProgressOf(silo), new Clock(this));
        OnMembersChanged();
    }

    /// <summary>The silo restarts from its disk after its copies were replaced, and begins a long trial.</summary>
    private void Return(ModelSilo silo)
    {
        ModelShard[] held = [.. Shards.Where(shard => shard.Holders.Contains(silo.Name) || shard.InSync.Contains(silo.Name))];
        if (!held.All(shard => shard.InSync.Any(other => other != silo.Name && IsReachable(other))))
            return;
        foreach (ModelShard shard in held)
        {
            shard.Replace(silo.Name);
            silo.Spares.Add(shard.Number);
        }

        Start(silo);
        silo.Tenure = SiloTenure.OnTrial;
        silo.KeepsTenure = true;
    }

    private void UpdateStandings()
    {
        SiloState[] states = [.. Silos.Select(silo => silo.ToState(silo.CapacityBytes < ModelSilo.AmpleBytes ? CopiesOn(silo.Name) : 0))];
        if (states.SequenceEqual(_states))
            return;
        _states = states;
        Standings = new Standings(states);
        OnChanged();
    }

    private bool StepShards()
    {
        HashSet<string> active = [.. Reachable.Select(static silo => silo.Name)];
        bool hasChanged = false;
        foreach (ModelShard shard in Shards)
            hasChanged |= shard.Step(active, _mode.Awaits);
        return hasChanged;
    }

    private ShardPresent[] Poll() => [.. Shards.Select(shard => Standings.CountDemoted(shard.ToPresent(), MinInSync))];

    private bool Rebalance()
    {
        LayoutSilo[] layout = [.. Standings.ToLayout().Select(silo =>
            silo with { CapacityBytes = this[silo.Silo].CapacityBytes, Spares = [.. this[silo.Silo].Spares] })];
        foreach ((ShardPresent shard, ShardStep step) in _moves.Next(Poll(), Replicas, layout, _mode.Balances, MovesMax, NowMs, out _))
        {
            PlacementChecks.CheckStep(this, shard, step);
            Shards[shard.Shard].Take(step);
        }

        foreach (ModelSilo silo in Silos.Where(silo => _moves.Left == 0 && _mode.Balances && silo.Tenure == SiloTenure.Proven))
            silo.Spares.Clear();
        return _moves.Left > 0;
    }

    private IEnumerable<CopyProgress> ProgressOf(ModelSilo silo) => Shards
        .Where(shard => shard.Holders.Contains(silo.Name))
        .Select(shard => shard.IsSyncing(silo.Name) ? CopyProgress.Loading : CopyProgress.Serving)
        .Concat(silo.Spares.Select(static _ => CopyProgress.Spare));

    private void UpdateReadiness(ModelSilo silo)
    {
        if (silo.Readiness.Obstacle() is not null && silo.Readiness.AwaitsPrimaries)
        {
            ShardPresent[] shards = [.. Poll().Where(static shard => shard.Primary.Length > 0)];
            RolloutCheck check = new(silo.Name, Replicas) { AwaitsSilos = _mode.Awaits };
            string? obstacle = RolloutCheck.FindBootstrapObstacle(shards, ShardCount) ?? check.FindObstacle(shards);
            silo.Readiness.OnPrimariesPolled(obstacle, hasAllCopies: false);
        }

        silo.IsReady = silo.Readiness.Obstacle() is null;
        if (silo.IsReady && Shards[0].InSync.Length == 0)
            throw Violation($"S5: {silo.Name} is ready before the shards have primaries");
    }

    private sealed class Clock(PlacementModel model) : TimeProvider
    {
        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => model.NowMs;
    }
}
