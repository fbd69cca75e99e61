using Grid.Node.Copies;
using Grid.Replication.Demotion;
using Grid.Replication.Layout;

namespace Grid.Tests.Simulation.Placement;

/// <summary>A silo of a <see cref="PlacementModel"/>: its faults, and the product's policies that react to them.</summary>
internal sealed class ModelSilo(string name, string zone)
{
    public const long AmpleBytes = 1_000_000;

    private const int StartMs = 2000;
    private const int TrialMs = 6000;

    private readonly DemotionPolicy _policy = new(name, new PeerDelays(static () => 0));
    private readonly HeapShortage _shortage = new(name);
    private long _tenureMs;

    public string Name => name;

    public string Zone => zone;

    public bool IsReachable { get; set; } = true;

    public bool IsLeaving { get; set; }

    public bool Returns { get; set; }

    public SiloTenure Tenure { get; set; }

    /// <summary>Whether the clock does not advance <see cref="Tenure"/>.</summary>
    public bool KeepsTenure { get; set; }

    public bool IsSlow { get; set; }

    public bool HasFailedDisk { get; set; }

    public bool Leaks { get; set; }

    public long CapacityBytes { get; set; } = AmpleBytes;

    public HashSet<int> Spares { get; } = [];

    public InitialCopiesReadiness Readiness { get; set; } = null!;

    public bool IsReady { get; set; }

    /// <summary>The number of ticks in a row in which its failed disk should have demoted it.</summary>
    public int FailedDiskTicks { get; set; }

    public SlownessReport Report => _shortage.OtherBytes is null ? _policy.Report : _policy.Report with { Cause = DemotionCause.Memory };

    public SiloState ToState(int copies) => new(name, zone)
    {
        IsInactive = !IsReachable,
        IsLeaving = IsLeaving,
        Returns = Returns,
        Tenure = Tenure,
        Demotion = Report.Kind,
        IsDiskFailing = HasFailedDisk,
        Memory = LayoutMemory.LevelOf((double)copies * ModelShard.Bytes / CapacityBytes),
    };

    public void AdvanceTenure(int elapsedMs)
    {
        if (KeepsTenure || Tenure == SiloTenure.Proven)
            return;
        _tenureMs += elapsedMs;
        if (_tenureMs < (Tenure == SiloTenure.Starting ? StartMs : TrialMs))
            return;
        _tenureMs = 0;
        Tenure--;
    }

    /// <summary>Runs a window of both demotions. All peers witness the first slow silo.</summary>
    public void Judge(PlacementModel model)
    {
        Standings standings = model.Standings;
        if (Leaks || _shortage.OtherBytes is not null)
            _shortage.Update(new HeapInputs(Leaks, Leaks ? 800 : 100, LimitBytes: 1000, standings, model.MinInSync + 1));
        if (!IsSlow && !HasFailedDisk && !_policy.Report.IsDemoted)
            return;
        ModelSilo[] peers = [.. model.Reachable.Where(peer => peer != this)];
        string? slowest = model.Reachable.FirstOrDefault(static silo => silo.IsSlow)?.Name;
        DemotionInputs inputs = new()
        {
            IsAllowed = !DemotionPolicy.WouldLoseZone(zone, peers.Select(static peer => peer.Zone), model.Replicas),
            ThresholdMs = 50,
            ProbationMs = 1000,
            GraceMs = 2000,
            Peers = peers.ToDictionary(static peer => peer.Name, peer => peer.Report with { SlowPeer = slowest, SlowPeerMs = 100 }),
            IsSyncing = false,
            Disk = null,
            HasFailedDisk = HasFailedDisk && DemotionPolicy.DoMostDisksWork(name, standings),
            SuspendedAfterMs = null,
        };
        _policy.EndWindow(inputs, model.NowMs);
    }
}
