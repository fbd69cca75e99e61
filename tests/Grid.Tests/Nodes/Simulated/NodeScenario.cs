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
}
