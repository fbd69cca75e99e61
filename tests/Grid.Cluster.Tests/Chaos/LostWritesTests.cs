using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests <c>grid chaos</c> itself, with a round that must lose data.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class LostWritesTests
{
    /// <summary>
    /// Proves that the checker can detect lost writes. While its lease lasts, a partitioned primary acknowledges writes that no other copy
    /// has. This round's seed isolates four silos in turn for nearly 6 s each, the maximum. That is long enough to declare them dead even
    /// if they reported a stall, which triples the timeout. One such death is enough; stalled silos declare no other silo dead.
    /// </summary>
    [Fact]
    public async Task Writes_that_only_the_primary_has_are_lost_and_the_checker_finds_it()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");

        // Another round comes first, because a silo that has just started or stalled during startup is never declared dead.
        object[] plan =
        [
            ChaosRounds.SplitRound,
            new { mustLose = true, durability = "Primary", faults = (string[])["Isolate"], count = 4, seconds = 300, seed = 221_894 },
        ];
        CommandOutcome outcome = await ChaosRounds.RunAsync(plan, TimeSpan.FromMinutes(8));

        JsonElement report = ChaosRounds.ReportOf(outcome, round: 1);
        Assert.True(report.GetProperty("violated").GetInt32() > 0, $"{report}");
    }
}
