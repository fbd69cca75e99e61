using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>A stream that timed out during a silence that its link survives would end the link prematurely.</summary>
public sealed class StreamDeliveryTimeoutTests
{
    [Theory]
    [InlineData(0, 12_000, 15)]
    [InlineData(0, 20_000, 25)]
    [InlineData(0, 1000, 10)]
    [InlineData(16_000, 1000, 20)]
    [InlineData(GridOptions.DefaultMaxPauseMs, 1000, 25)]
    public void Streams_wait_longer_than_a_replica_may_be_silent(int maxPauseMs, int changedTimeoutMs, int expectedSeconds)
    {
        GridSettings settings = new(Options.Create(new GridOptions { MaxPauseMs = maxPauseMs }));
        ServiceCollection services = new();
        services.AddSingleton(settings);
        StreamDeliveryTimeout.AddTo(services);
        using ServiceProvider provider = services.BuildServiceProvider();
        GridStreamOptions streams = provider.GetRequiredService<IOptionsMonitor<GridStreamOptions>>().Get(GridConstants.StreamProvider);

        Assert.Empty(settings.Change(options => options.ReplicaTimeoutMs = changedTimeoutMs));

        Assert.Equal(TimeSpan.FromSeconds(expectedSeconds), streams.DeliveryTimeMax);
    }

    [Fact]
    public void The_replica_timeout_cannot_outlast_the_streams()
    {
        GridSettings settings = new(Options.Create(new GridOptions()));

        string error = Assert.Single(settings.Change(static options => options.ReplicaTimeoutMs = 20_001));

        Assert.Contains("200 to 20000", error, StringComparison.Ordinal);
    }
}
