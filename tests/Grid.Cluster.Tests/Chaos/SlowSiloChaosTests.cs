using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests three silos with TLS and users under delay, packet loss and stutter.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class SlowSiloChaosTests
{
    [Fact]
    public async Task Slow_silos_are_demoted_and_reinstated_and_all_histories_stay_linearizable()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        string[] cluster = "--secure --silos 3 --shards 8 --rate 300 --set Grid:JoinGraceMs=3000".Split(' ');
        string[] faults = "--faults Delay PacketLoss Stutter --count 5 --seconds 300 --seed 5".Split(' ');
        CommandOutcome outcome = await ChaosProcess.RunAsync(home.Sub("chaos"), TimeSpan.FromMinutes(8), [.. cluster, .. faults]);
        outcome.Expect(ExitCode.Done);
        Assert.Contains("demotions of slow silos", outcome.Output, StringComparison.Ordinal);
    }
}
