using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

public sealed class FaultyConsumerTests
{
    public static TheoryData<int> Seeds => [.. Enumerable.Range(NumberIn("GRID_FROM", 0), NumberIn("GRID_SEEDS", 2))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task A_faulty_consumer_harms_only_itself(int seed)
    {
        await using InProcessGrid grid = new(configureClient: static client => client.Timeout = Until.Limit);
        await using FaultyConsumerScenario scenario = new(grid, seed);
        await scenario.RunAsync();
    }

    private static int NumberIn(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int given) ? given : otherwise;
}
