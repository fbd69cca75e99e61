using Grid.Replication.Consensus;
using Grid.Replication.Recovery;
using Grid.Replication.Suspension;

namespace Grid.Tests.Simulation.Network;

/// <summary>One process of a cache, with the product's state machines and its own, possibly outdated, view.</summary>
internal sealed class Pod(string name, Voter voter, long searchesAtMs)
{
    public string Name => name;

    public Voter Voter => voter;

    public string Address => voter.Address;

    /// <summary>The time at which it begins to search. Its port is open before that.</summary>
    public long SearchesAtMs => searchesAtMs;

    public BootstrapElection Election { get; } = new(voter.Address, expectedSilos: 2);

    public SilenceClock Silence { get; } = new();

    public QuorumClock Quorum { get; } = new();

    public ExitWitness Witness { get; } = new();

    public CacheRecovery? Recovery { get; set; }

    /// <summary>The last answer of DNS.</summary>
    public string[] Listed { get; set; } = [];

    /// <summary>The cluster that it has heard of, but whose quorum it has not reached yet.</summary>
    public PodCluster? Found { get; set; }

    /// <summary>The cluster in whose table it has a row.</summary>
    public PodCluster? Cluster { get; set; }

    /// <summary>Whether it has passed its join check.</summary>
    public bool IsActive { get; set; }

    public bool IsFenced { get; set; }

    /// <summary>The time at which it ends, once it has learned of its death.</summary>
    public long? ExitsAtMs { get; set; }

    /// <summary>The voter set as it last read it.</summary>
    public VoterSet? Set { get; set; }

    /// <summary>The members that were not dead when it last read the table.</summary>
    public Pod[] Members { get; set; } = [];

    /// <summary>The suspensions as it last read them.</summary>
    public Suspensions Suspensions { get; set; } = Suspensions.None;

    /// <summary>Whether the cluster has continued without it, and it has not caught up since.</summary>
    public bool IsOutdated { get; set; }

    /// <summary>The time at which it last read the shards' records.</summary>
    public long ViewAtMs { get; set; }

    public long SuspensionsReadAtMs { get; set; } = long.MinValue / 2;

    /// <summary>The in-sync set of each shard of which it believes itself to be the primary.</summary>
    public Dictionary<int, Pod[]> Terms { get; } = [];

    /// <summary>The epoch in which its copies would serve.</summary>
    public long Epoch { get; set; }

    public override string ToString() => name;
}
