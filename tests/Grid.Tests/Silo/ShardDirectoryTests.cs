using System.Collections.Immutable;
using Grid.Silo.Shards;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Metadata;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which grains bypass Orleans' directory, whose parts don't respond while their silos are unreachable.</summary>
public sealed class ShardDirectoryTests
{
    [Theory]
    [InlineData("grid-follow", true)]
    [InlineData("orders", false)]
    public async Task Only_the_stateless_workers_of_Grid_are_found_without_another_silo(string type, bool isOwn)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        await using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        Dictionary<string, string> declared = [];
        new StatelessWorkerAttribute().Populate(services, typeof(object), GrainType.Create(type), declared);
        GrainProperties properties = new(declared.ToImmutableDictionary(StringComparer.Ordinal));

        new ShardDirectory(services).TryResolveGrainDirectory(GrainType.Create(type), properties, out IGrainDirectory? directory);

        Assert.Equal(isOwn, directory is not null);
        Assert.Null(directory is null ? null : await directory.Lookup(GrainId.Create(type, "0"), token));
    }
}
