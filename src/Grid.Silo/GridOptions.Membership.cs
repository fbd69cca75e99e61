namespace Grid.Silo;

/// <content>
/// Membership and failure detection. A quorum suspends an unresponsive silo within seconds, and other silos take over its shards. Only a
/// silo that stays unresponsive much longer is declared dead, and terminates itself once it finds out.
/// </content>
public sealed partial class GridOptions
{
    internal const int DefaultMaxPauseMs = 30_000;

    /// <summary>
    /// A name that distinguishes this deployment from others with the same cluster ID. Silos with different names never connect, and an
    /// empty name matches any. Clients need not know it. The Helm chart and <c>grid init</c> set it.
    /// </summary>
    [Setting(FixedBecause = "it is checked when a connection opens")]
    public string Installation { get; set; } = "";

    /// <summary>
    /// The probe timeout, in milliseconds. A frozen or partitioned silo is suspended, and its shards fail over, once it has not responded
    /// for <see cref="ProbesMissedMax"/> times this value. A silo whose port refuses connections is suspended at once, regardless of
    /// this setting. A higher value delays failover from a frozen silo. With a lower value, a brief pause for garbage collection or lack of
    /// CPU causes a failover. Orleans' own probes are not affected.
    /// </summary>
    [Setting(Least = 100, Most = 60_000, FixedBecause = "it is read when the silo starts")]
    public int ProbeTimeoutMs { get; set; } = 650;

    /// <summary>
    /// The number of probe timeouts without a response after which a silo agrees to suspend another silo. A quorum decides. Each
    /// additional one delays failover from a frozen silo by <see cref="ProbeTimeoutMs"/>.
    /// </summary>
    [Setting(Least = 1, Most = 100, FixedBecause = "it is read when the silo starts")]
    public int ProbesMissedMax { get; set; } = 2;

    /// <summary>
    /// How long a suspended silo may remain unresponsive before it is declared dead, in milliseconds. The time starts again after an
    /// outage of the cluster metadata. A silo that responds within it keeps its process and its copies. Until then, its shards have one
    /// copy fewer, no silo can join at another address, and calls to the application's own grains on it wait or fail. If the application
    /// configures Orleans' probes, they replace the default of this setting. A silo with a debugger attached has no limit. 0 = a silo is
    /// declared dead as soon as it is suspended.
    /// </summary>
    [Setting(Least = 0, Most = 3_600_000, FixedBecause = "it is read when the silo starts")]
    public int MaxPauseMs { get; set; } = DefaultMaxPauseMs;

    /// <summary>
    /// How long after joining a silo is not suspended for missing probes, in milliseconds. A new silo is busy with JIT compilation and
    /// loading copies, and a failover would add more load. A silo that freezes during this period is suspended only when it ends, but a
    /// process that exits is still detected immediately. No silo is demoted for twice this time after a silo joins or fails. 0 = no
    /// grace period.
    /// </summary>
    [Setting(Least = 0, Most = 600_000, FixedBecause = "it is read when the silo starts")]
    public int JoinGraceMs { get; set; } = 10_000;

    /// <summary>
    /// The maximum grace period for an unresponsive silo that recently reported a stall, in milliseconds. Other silos wait three times its
    /// longest stall in the last 30 seconds, up to this limit. On an overloaded machine, this delays failover from a silo that freezes
    /// permanently. 0 = no grace period.
    /// </summary>
    [Setting(Least = 0, Most = 600_000, FixedBecause = "it is read when the silo starts")]
    public int StallGraceMs { get; set; } = 10_000;

    /// <summary>
    /// Whether this silo is demoted while it is much slower than the others. Its primaries then move, and commits stop waiting for its
    /// replicas, so new writes have one copy fewer. At least one replica and <see cref="MinInSync"/> always remain.
    /// </summary>
    [Setting]
    public bool DemoteSlowSilos { get; set; } = true;

    /// <summary>
    /// The delay of a silo's responses or disk from which it can be demoted, in milliseconds. The delay must also be three times that of
    /// the other silos, for a tenth of the time. Set it above the round trip to your farthest zone.
    /// </summary>
    [Setting(Least = 5, Most = 60_000)]
    public int SlowSiloThresholdMs { get; set; } = 50;

    /// <summary>
    /// How long a demoted silo must be fast again before it is reinstated, in milliseconds. The time doubles with each demotion that
    /// follows within ten minutes, up to 16 times this value.
    /// </summary>
    [Setting(Least = 100, Most = 3_600_000)]
    public int SlowSiloProbationMs { get; set; } = 10_000;

    /// <summary>
    /// How long an application must have been running before its silo takes a share of the data from other silos, in milliseconds. A
    /// release that fails sooner then takes no data with it. Until then, the silo receives only the copies that a shard lacks or that a
    /// leaving silo hands over. The silos of a cluster without data, and those of <c>grid serve</c>, do not wait. 0 = no trial period.
    /// </summary>
    [Setting(Least = 0, Most = 3_600_000, FixedBecause = "it is read when the silo starts")]
    public int TrialPeriodMs { get; set; } = 30_000;

    /// <summary>
    /// Whether a cache without a data directory restarts a shard empty when all its copies were on silos that have been declared dead,
    /// although they are not known to have stopped, as when their machine is gone. In return, a silo stops serving while it reaches
    /// neither all silos nor the cluster metadata. Set it on all silos or on none.
    /// </summary>
    [Setting(FixedBecause = "it is read when the silo starts")]
    public bool RecoverUnattended { get; set; }

    /// <summary>Whether the cluster is a cache whose data and metadata end with its processes.</summary>
    internal bool IsMemoryCache => Profile == GridProfile.Cache && DataDirectory.Length == 0;

    /// <summary>Whether <see cref="RecoverUnattended"/> is set and applies.</summary>
    internal bool RecoversWithoutProof => IsMemoryCache && RecoverUnattended;

    /// <summary>
    /// How long a vote against a silo is valid unless it is repeated. A voter repeats it once per probe timeout, so only votes about
    /// the same outage are counted together.
    /// </summary>
    internal TimeSpan VoteTime => TimeSpan.FromMilliseconds((long)ProbeTimeoutMs * (ProbesMissedMax + 2));
}
