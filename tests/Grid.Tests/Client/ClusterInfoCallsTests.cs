using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests which clusters a client accepts, and when it raises their format level.</summary>
public sealed class ClusterInfoCallsTests
{
    private readonly Gateway _gateway = new();
    private readonly ClusterInfoCalls _calls;

    public ClusterInfoCallsTests() =>
        _calls = new ClusterInfoCalls(FrontTransportTests.Played.Of<IGrainFactory>((_, _) => _gateway));

    [Theory]
    [InlineData("0.6.0", 0, 1)]
    [InlineData("0.7.0", 3, 1)]
    [InlineData("0.7.0", 4, 0)]
    [InlineData("0.10.0-preview.1", 4, 0)]
    public async Task A_client_raises_a_lower_level_once(string version, int level, int requests)
    {
        _gateway.Version = version;
        _gateway.Level = level;

        await _calls.GetAsync();
        await _calls.GetAsync();

        Assert.Equal((FormatLevels.Current, requests), (_gateway.Level, _gateway.Requests));
    }

    [Fact]
    public async Task A_cluster_is_not_described_while_its_level_cannot_be_raised()
    {
        _gateway.Refusal = new FormatLevelRefusal("the store is down", IsTransient: true);
        GridException error = await Assert.ThrowsAsync<GridUnavailableException>(async () => await _calls.GetAsync());
        Assert.Equal("This client needs format level 4, but the store is down.", error.Message);

        _gateway.Refusal = null;

        Assert.Equal(1, (await _calls.GetAsync()).ShardCount);
    }

    [Fact]
    public async Task An_outdated_silo_is_named_and_its_cluster_is_not_changed()
    {
        _gateway.Version = "0.5.0";

        GridException error = await Assert.ThrowsAsync<GridUnavailableException>(async () => await _calls.GetAsync());

        Assert.Contains("runs Grid 0.5.0, but this client needs 0.8.0", error.Message, StringComparison.Ordinal);
        Assert.False(error.IsOutage);
        Assert.Equal(0, _gateway.Requests);
    }

    private sealed class Gateway : IGridManagementGrain, IFormatLevelGrain
    {
        public string Version { get; set; } = "0.7.0";

        public int Level { get; set; }

        public FormatLevelRefusal? Refusal { get; set; }

        public int Requests { get; private set; }

        public ValueTask<ClusterInfo> GetClusterInfo() => new(new ClusterInfo(1, 65536, 1 << 26, Version) { FormatLevel = Level });

        public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level)
        {
            Requests++;
            if (Refusal is null)
                Level = level;
            return Task.FromResult(Refusal);
        }
    }
}
