using Grid.Node.Copies;
using Grid.Silo;
using Grid.Silo.Shards;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class TakeoverRehearsalTests
{
    [Fact]
    public void A_rehearsal_commits_its_calls_and_leaves_nothing_behind()
    {
        using ServiceProvider services = new ServiceCollection().AddSerializer().BuildServiceProvider();
        Serializer serializer = services.GetRequiredService<Serializer>();
        PagePool pages = new();
        using CopyHost host = new(new FakeSilo().Address, pages);
        GridSettings settings = new(Options.Create(new GridOptions()));
        TakeoverRehearsal rehearsal = new(host, pages, settings, serializer, new OrleansGrainStorageSerializer(serializer));

        Assert.True(rehearsal.Run());

        Assert.Empty(host.All);
        Assert.Equal(0, pages.RentedBytes);
    }
}
