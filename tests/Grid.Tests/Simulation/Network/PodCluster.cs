using Grid.Replication.Consensus;
using Grid.Replication.Suspension;
using Grid.Tests.Simulation.Placement;

namespace Grid.Tests.Simulation.Network;

/// <summary>The true state of one cluster: the contents of its metadata store, and its shards.</summary>
internal sealed class PodCluster(VoterSet set, PlacementModel placement, long startedAtMs)
{
    public VoterSet Set { get; set; } = set;

    public PlacementModel Placement => placement;

    public long StartedAtMs { get; } = startedAtMs;

    /// <summary>The membership table by the name of the silo.</summary>
    public Dictionary<string, Row> Rows { get; } = [];

    public Suspensions Suspensions { get; set; } = Suspensions.None;

    public bool HasData { get; set; }

    /// <summary>The highest epoch in which a shard has been served.</summary>
    public long Epoch { get; set; }

    /// <summary>The last time at which a process reached a quorum.</summary>
    public long QuorumAtMs { get; set; } = startedAtMs;

    /// <summary>The end of the last outage of the quorum.</summary>
    public long QuorumSinceMs { get; set; } = startedAtMs;

    /// <summary>The members that have not been declared dead.</summary>
    public IEnumerable<Pod> Members => Rows.Values.Where(static row => !row.IsDead).Select(static row => row.Pod);

    public string[] Joined => [.. Members.Where(static pod => pod.IsActive).Select(static pod => pod.Name)];

    internal sealed class Row(Pod pod, long heartbeatAtMs)
    {
        public Pod Pod => pod;

        public bool IsDead { get; set; }

        public long HeartbeatAtMs { get; set; } = heartbeatAtMs;

        /// <summary>The time of each member's latest vote.</summary>
        public Dictionary<Pod, long> Votes { get; } = [];
    }
}
