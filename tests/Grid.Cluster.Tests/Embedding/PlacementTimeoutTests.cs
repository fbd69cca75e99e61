using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Polly.Timeout;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

public sealed class PlacementTimeoutTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    [Fact]
    public void A_placement_timeout_reaches_a_plain_Orleans_client_as_a_timeout()
    {
        using ServiceProvider client = new ServiceCollection().AddSerializer().BuildServiceProvider();
        Exception timeout = new TimeoutException("Grain placement operation timed out.", new TimeoutRejectedException());

        byte[] sent = silo.Host.Services.GetRequiredService<Serializer>().SerializeToArray(timeout);

        Assert.IsType<TimeoutException>(client.GetRequiredService<Serializer>().Deserialize<Exception>(sent));
    }
}
