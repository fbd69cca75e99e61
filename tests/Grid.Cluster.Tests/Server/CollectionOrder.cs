using Grid.Cluster.Tests.Deploy;
using Grid.Cluster.Tests.Elastic;
using Grid.Cluster.Tests.OrleansProviders;
using Grid.Cluster.Tests.Packages;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Security;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Streams;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(CollectionOrder))]

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Keeps all slots busy. In-process clusters run while the image is being built, longest first. The sequential collections that need the
/// image start after half of the short tests, and the other half fills the gaps at the end.
/// </summary>
public sealed class CollectionOrder : ITestCollectionOrderer
{
    private static readonly string[] Long = [$".{nameof(RebalanceTests)} ", $".{nameof(SyncFailureTests)} ", $".{nameof(UserTests)} "];
    private static readonly string[] NeedingImage = [$".{nameof(DockerfileTests)} ", $".{nameof(PackagesTests)} "];

    public IReadOnlyCollection<TTestCollection> OrderTestCollections<TTestCollection>(IReadOnlyCollection<TTestCollection> testCollections)
        where TTestCollection : ITestCollection =>
        [.. testCollections.Index().OrderBy(static each => RankOf(each.Item.TestCollectionDisplayName, each.Index)).Select(static each => each.Item)];

    private static int RankOf(string name, int index) => name switch
    {
        SharedSilos.Name or SharedStreams.Name or SharedGrains.Name or ChangedSettings.Name => 0,
        _ when Long.Any(part => name.Contains(part, StringComparison.Ordinal)) => 0,
        Processes.Name => 2,
        FewProcesses.Name => 3,
        _ when NeedingImage.Any(part => name.Contains(part, StringComparison.Ordinal)) => 4,
        _ => index % 2 == 0 ? 1 : 4,
    };
}
