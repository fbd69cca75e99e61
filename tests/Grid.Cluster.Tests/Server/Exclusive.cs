using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Tests that run alone, because five silos and their clients saturate a small machine and a starved silo is declared dead.
/// </summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class Exclusive : ICollectionFixture<GridBinary>
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "Undisturbed";
}
