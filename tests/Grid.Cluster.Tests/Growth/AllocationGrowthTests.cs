using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Growth;

/// <summary>Ten times the work may allocate 15 times as much, and a constant call must not grow with the data.</summary>
public sealed class AllocationGrowthTests
{
    private const string MeasuresVariable = "GRID_MEASURES_ALLOCATIONS";
    private const string Done = "All rows were measured.";
    private const int Rounds = 3;

    /// <summary>Allows for buffers that are not in their pool, which matter only to the cheapest calls.</summary>
    private const int SlackBytes = 4096;

    /// <summary>A call uses several threads, so the test repeats itself in a process in which nothing else allocates.</summary>
    [Fact]
    public async Task Allocations_grow_no_faster_than_the_work()
    {
        if (Environment.GetEnvironmentVariable(MeasuresVariable) is null)
            await RunAloneAsync();
        else
            await MeasureRowsAsync();
    }

    private static async Task RunAloneAsync()
    {
        // Without recompilation, both sizes run the same code.
        Dictionary<string, string> variables = new()
        {
            [MeasuresVariable] = "1",
            ["GRID_TEST_IMAGE"] = "0",
            ["DOTNET_TC_QuickJit"] = "1",
            ["DOTNET_TC_CallCounting"] = "0",
        };
        string program = Path.Combine(AppContext.BaseDirectory, typeof(AllocationGrowthTests).Assembly.GetName().Name!);
        await using ChildProcess process = ChildProcess.Start(
            program, ["-noLogo", "-noColor", "-class", typeof(AllocationGrowthTests).FullName!], AppContext.BaseDirectory, variables);
        int exitCode = await process.ExitAsync(3 * Until.Limit);
        TestContext.Current.TestOutputHelper!.WriteLine(process.Output + process.Errors);
        Assert.Equal(0, exitCode);
        Assert.Contains(Done, process.Output, StringComparison.Ordinal);
    }

    private static async Task MeasureRowsAsync()
    {
        List<string> excessive = [];
        foreach (GrowthRow row in GrowthRows.All)
        {
            long small = await MeasureAsync(row, row.Size);
            long large = await MeasureAsync(row, row.Size * 10);
            Console.WriteLine($"{row.Name}: {small} B for {row.Size}, and {large} B for {row.Size * 10}");
            if (large > (small * row.MaxGrowth) + SlackBytes)
                excessive.Add(row.Name);
        }

        Assert.Empty(excessive);
        Console.WriteLine(Done);
    }

    /// <summary>Returns the allocation of the cheapest round, because the first one also fills caches and pools.</summary>
    private static async Task<long> MeasureAsync(GrowthRow row, int size)
    {
        await using GrowthRig rig = new();
        Func<Task> call = await row.PrepareAsync(rig, size);
        long least = long.MaxValue;
        for (int round = 0; round < Rounds; round++)
        {
            long before = GC.GetTotalAllocatedBytes(precise: true);
            await call();
            least = Math.Min(least, GC.GetTotalAllocatedBytes(precise: true) - before);
        }

        return least;
    }
}
