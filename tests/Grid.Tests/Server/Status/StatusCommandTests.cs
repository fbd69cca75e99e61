using Grid.Client.Contracts.Operator;
using Grid.Server.Commands.Status;
using Xunit;

namespace Grid.Tests.Server.Status;

/// <summary>Tests which sample <c>grid status</c> reports.</summary>
public sealed class StatusCommandTests
{
    private int _samples;

    [Fact]
    public async Task A_handover_of_a_rebalance_is_not_reported_as_a_missing_primary()
    {
        ClusterStatus handingOver = Status(primary: null, moving: 1);
        ClusterStatus status = await SampleAsync(handingOver, handingOver, Status("a", moving: 1));
        Assert.Equal("a", Assert.Single(status.Shards).Primary);
        Assert.Equal(3, _samples);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, StatusCommand.MaxHandOverSamples)]
    public async Task An_outage_is_reported_after_a_limited_number_of_samples(int moving, int samples)
    {
        ClusterStatus status = await SampleAsync(Status(primary: null, moving));
        Assert.Null(Assert.Single(status.Shards).Primary);
        Assert.Equal(samples, _samples);
    }

    private static ClusterStatus Status(string? primary, int moving) => new()
    {
        Silos = [],
        Shards = [new ShardStatus { Shard = 0, Primary = primary }],
        Replicas = 1,
        Warnings = [],
        Rebalance = new RebalanceStatus { Leader = "a", State = "", Moving = moving },
    };

    /// <summary>Samples a cluster that goes through these states, and stays in the last one.</summary>
    private Task<ClusterStatus> SampleAsync(params ClusterStatus[] states) => StatusCommand.SampleAsync(
        () => Task.FromResult(states[Math.Min(_samples++, states.Length - 1)]), TimeSpan.Zero, TestContext.Current.CancellationToken);
}
