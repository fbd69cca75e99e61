using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Tests that start multi-process clusters. They run sequentially, alongside only smaller clusters, because a silo without CPU time for a
/// second is declared dead.
/// </summary>
[CollectionDefinition(Name)]
public sealed class Processes : ICollectionFixture<GridBinary>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Processes";
}

/// <summary>Tests that start only one or two processes at a time, which leaves enough CPU time for other tests.</summary>
[CollectionDefinition(Name)]
public sealed class FewProcesses : ICollectionFixture<GridBinary>, ICollectionFixture<OneSilo>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Few processes";
}
