namespace Grid.Tests.Nodes.Simulated;

/// <summary>The faults of a run of <see cref="NodeCluster"/>.</summary>
public enum NodeScenario
{
    /// <summary>Copies are taken over between two items of a frame. Connections break, and calls are lost, late and repeated.</summary>
    Takeovers,

    /// <summary>The large writes of one shard take long to reach one node. Nothing else goes wrong.</summary>
    SlowCopy,

    /// <summary>One node has no duplex connections, or none at all, until it is upgraded. The network fails as in <see cref="Takeovers"/>.</summary>
    MixedVersions,

    /// <summary>Real clients use a write-behind keyspace whose database is faulty, while primaries are deposed without knowing it.</summary>
    WriteBehind,

    /// <summary>As <see cref="WriteBehind"/>, with a write-through keyspace.</summary>
    WriteThrough,
}
