using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>Tests the consistency guarantee on silo processes that keep all mutations on the command streams.</summary>
[Collection(Exclusive.Name)]
[Trait(Suite.Name, Suite.Extended)]
public sealed class StreamChaosTests
{
    [Fact]
    public async Task With_ReplicateOverStreams_histories_are_linearizable_and_copies_end_equal()
    {
        if (await NetworkNamespace.FindProblemAsync() is { } problem)
            Assert.Skip($"This test needs network namespaces: {problem}.");
        using TemporaryDirectory home = new();
        const string Arguments = "--json --silos 3 --shards 8 --rate 300 --keys 60 --seconds 300 --count 3 --seed 1 " +
            "--faults Kill --faults Freeze --faults Isolate --set Grid:ReplicateOverStreams=true";

        CommandOutcome outcome = await ChaosProcess.RunAsync(home.Sub("chaos"), TimeSpan.FromMinutes(8), Arguments.Split(' '));

        JsonElement round = Assert.Single(outcome.Expect(ExitCode.Done).Json.EnumerateArray());
        Assert.True(round.GetProperty("isGood").GetBoolean(), $"{round}");
        Assert.Equal(3, round.GetProperty("faults").GetArrayLength());
        Assert.True(round.GetProperty("outcomes").GetProperty("ok").GetInt32() > round.GetProperty("keys").GetInt32(), $"{round}");
    }
}
