using Grid.Tests.Simulation.Port;

namespace Grid.Tests.Simulation;

/// <content>The profiles in which clients cache keys under leases.</content>
internal static partial class FaultProfile
{
    /// <summary>Clients cache under leases. They pause, are cut off and drift, in addition to the random faults of the plan.</summary>
    public const string LeasedCaches = "LeasedCaches";

    /// <summary>The same clients also use <c>HybridCache</c>.</summary>
    public const string HybridCaches = "HybridCaches";

    /// <summary>The Redis ports cache their database under leases.</summary>
    public const string RedisHolders = "RedisHolders";

    /// <summary>The profiles that also run with holders, under the name that <see cref="WithHolders(string)"/> returns.</summary>
    public static IEnumerable<string> ForHolders =>
        [Placements, Losses, Power, Quiet, Pauses, Callers, Transactions, TransactionFailovers, PersistedTransactions, ReplicaReads];

    private static (string[] Names, Func<SimPlan, SimPlan> Change)[] LeasedCacheProfiles =>
    [
        ([LeasedCaches], WithHolders),
        ([RedisHolders, "PortHitsPastOwnWrite"], WithPortHolders),
        ([HybridCaches], plan => HybridWorkload.AddTo(WithHolders(Failovers(plan)))),
        (["IgnoresEntryVersion", "IgnoresTagMarks", "SharesEarlierLoad"], plan => HybridWorkload.AddTo(HolderFaults(plan))),
        ([
            "CommitsPastHolders", "MarksNoKey", "CachesPastLease", "CountsLeaseFromResponse", "SkipsInvalidations", "IgnoresClear",
            "AcknowledgesAll", "WaitsForNoLease", "KeepsEntriesOfOldSession", "ReturnsLeaseWithEntries", "CachesExpiredEntry",
            "FillsRemovedPlaceholder", "ClearsWrongKeyspace",
        ], HolderFaults),
        (["CachesUnmarkedKey"], plan => HolderFaults(plan) with { Primary = HolderFaults(plan).Primary with { CacheWriteIntervalMs = 300 } }),
        (["AcceptsOlderRequest"], plan => HolderFaults(plan) with
        {
            IsReliable = false,
            Paths = [ClientPath.GrainCalls],
            CallLost = 0.05,
            HolderFaultMs = 0,
        }),
        (["RepliesPastHolders"], plan => HolderFaults(plan) with { PrimaryWrites = 0.5 }),
        (["HandsOverWithHolders"], plan => HolderFaults(plan) with { IsReliable = false, HandOverMs = 700, ChaosMs = 8000 }),
        (["CacheLeaseOutlastsGrants"], plan => WithHolders(Failovers(plan)) with
        {
            NemesisMs = 1200,
            ChaosMs = 8000,
            HolderFaultMs = 0,
            Primary = WithHolders(Failovers(plan)).Primary with { LeaseMs = 300 },
        }),
        (["CachesPreparedKey", "ValidatesUnderHolders"], plan => WithHolders(Contention(plan)) with
        {
            ChaosMs = 5000,
            Transactions = 0.1,
            PrimaryWrites = 0,
        }),
        (["ForgetsClosedKeyspace"], plan => HolderFaults(plan) with { Script = ToggleSetting }),
        (["OvertakesOwnFill"], plan => HolderFaults(plan) with
        {
            Shards = 1,
            Keys = 3,
            Transactions = 0,
            ThinkMs = 1,
            ChaosMs = 2000,
            CallDelayUsMax = 3000,
            HolderFaultMs = 0,
        }),
        (["HitsPastOwnWrite", "HitsWithoutOrder", "SettlesPendingKeys"],
            plan => HolderFaults(plan) with { OwnKeys = 1, Readers = 0, HolderFaultMs = 0 }),
    ];

    /// <summary>Returns the name of a profile with holders.</summary>
    public static string WithHolders(string profile) => $"{LeasedCaches}+{profile}";

    /// <summary>Gives most keyspaces the setting. Bars are short, and most runs cache keys however often they are written.</summary>
    public static SimPlan WithHolders(SimPlan plan) => plan with
    {
        Paths = [ClientPath.Connections, ClientPath.Connections, ClientPath.Connections, ClientPath.InProcess, ClientPath.Fronts],
        Clients = Math.Max(plan.Clients, 4),
        Readers = 0.9,
        ThinkMs = Math.Max(plan.ThinkMs, 10),
        HolderFaultMs = 1500,
        Primary = plan.Primary with
        {
            LeasedCaches = new HashSet<string>(
                ["ks0", "ks1", "new0", ListHistory.Keyspace, HybridWorkload.Keyspace, .. Enumerable.Range(1, 6).Select(OwnKeyspace)]),
            CacheWriteIntervalMs = plan.Keys % 4 == 0 ? 100 : 0,
            CacheBarMs = 100,
        },
    };

    /// <summary>Only the ports have reads to cache, so the other clients stay few and slow.</summary>
    private static SimPlan WithPortHolders(SimPlan plan)
    {
        SimPlan ports = PortWorkload.AddTo(AcrossShards(Failovers(plan)));
        HashSet<string> leased = [SimPort.Keyspace];
        return ports with
        {
            NemesisMs = 1200,
            HandOverMs = 1500,
            Primary = ports.Primary with { LeasedCaches = leased, CacheWriteIntervalMs = 0, CacheBarMs = 100 },
        };
    }

    /// <summary>Turns the setting off and on at one silo after another.</summary>
    private static void ToggleSetting(World world) => world.After(world.Faults.Between(200, 1200) * 1000L, null, () =>
    {
        SimSilo silo = world.Faults.Pick(world.Silos);
        bool isOn = silo.PrimaryOptions.LeasedCaches is not null;
        silo.PrimaryOptions = silo.PrimaryOptions with { LeasedCaches = isOn ? null : world.Plan.Primary.LeasedCaches };
        foreach (Slot slot in silo.Slots)
            slot.Primary?.Reconfigure(silo.PrimaryOptions);
        if (world.Chaos)
            ToggleSetting(world);
    });

    private static string OwnKeyspace(int client) => $"{OwnKeysWorkload.Prefix}{client}a";

    /// <summary>Only the holders have faults, so they have leases for most of the time.</summary>
    private static SimPlan HolderFaults(SimPlan plan) => WithHolders(Reliable(plan)) with
    {
        Paths = [ClientPath.Connections],
        Shards = 2,
        Keys = 6,
        OwnKeys = 0,
        PrimaryWrites = 0,
        ValueBytesMax = 50,
        ThinkMs = 10,
        ChaosMs = 6000,
        Primary = WithHolders(plan).Primary with { LeaseMs = 1000, CacheWriteIntervalMs = 0, RepliesWaitingMax = 1000, ClientsMax = 4096 },
    };
}
