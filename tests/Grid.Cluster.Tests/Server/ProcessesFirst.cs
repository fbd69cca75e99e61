using Grid.Cluster.Tests.Elastic;
using Grid.Cluster.Tests.OrleansProviders;
using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Security;
using Grid.Cluster.Tests.Server;
using Grid.Cluster.Tests.Streams;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(ProcessesFirst))]

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// Starts the sequential collections first, because they take the longest. While their image is being built, in-process clusters use the
/// other slot, longest first. The remaining tests fill the gaps.
/// </summary>
public sealed class ProcessesFirst : ITestCollectionOrderer
{
    private static readonly string[] Long = [$".{nameof(RebalanceTests)} ", $".{nameof(SyncFailureTests)} ", $".{nameof(UserTests)} "];

    public IReadOnlyCollection<TTestCollection> OrderTestCollections<TTestCollection>(IReadOnlyCollection<TTestCollection> testCollections)
        where TTestCollection : ITestCollection =>
        [.. testCollections.OrderBy(static collection => collection.TestCollectionDisplayName switch
        {
            Processes.Name => 0,
            SharedSilos.Name or SharedStreams.Name or SharedGrains.Name or ChangedSettings.Name => 1,
            string name when Long.Any(part => name.Contains(part, StringComparison.Ordinal)) => 1,
            FewProcesses.Name => 2,
            _ => 3,
        })];
}
