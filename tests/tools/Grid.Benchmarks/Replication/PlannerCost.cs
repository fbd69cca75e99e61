using System.Diagnostics;
using System.Globalization;
using Grid.Replication.Layout;

namespace Grid.Benchmarks.Replication;

/// <summary>Measures one round of the rebalance leader's planning for large clusters with three copies in three zones.</summary>
internal static class PlannerCost
{
    public const string CommandName = "planner";

    private const int Replicas = 2;
    private const int Zones = 3;
    private const int MovesPerSilo = 8;
    private const int MaxRounds = 9;
    private const int BudgetMs = 3000;

    public static void Run()
    {
        // The first pass warms up the JIT.
        Measure(100, 1024);
        Console.WriteLine("| Silos, shards | Nothing to do | One silo joins | A zone is lost | Doubling | Growth from 3 silos |");
        Console.WriteLine("| --- | --- | --- | --- | --- | --- |");
        Console.WriteLine(Measure(100, 1024));
        Console.WriteLine(Measure(200, 2048));
        Console.WriteLine(Measure(500, 8192));
    }

    private static string Measure(int siloCount, int shardCount)
    {
        LayoutSilo[] silos = [.. Enumerable.Range(0, siloCount).Select(CreateSilo)];
        string[] times =
        [
            Time(shardCount, silos, silos),
            Time(shardCount, silos[1..], silos),
            Time(shardCount, silos, [.. silos.Where(silo => silo.Zone != silos[0].Zone)]),
            Time(shardCount, silos[..(siloCount / 2)], silos),
            Time(shardCount, silos[..3], silos),
        ];
        return string.Create(CultureInfo.InvariantCulture, $"| {siloCount}, {shardCount:N0} | {string.Join(" | ", times)} |");
    }

    private static LayoutSilo CreateSilo(int number) =>
        new($"10.0.{number / 250}.{number % 250}:11111@157463826", $"zone-{number % Zones}", 100, Draining: false);

    /// <summary>Returns the median time to plan the change from a balanced layout on one set of silos to another set.</summary>
    private static string Time(int shardCount, LayoutSilo[] before, LayoutSilo[] after)
    {
        ShardPlaces[] layout = LayoutPlanner.Plan([.. Enumerable.Repeat(new ShardPlaces("", []), shardCount)], Replicas, before);
        ShardPresent[] present =
            [.. layout.Select(static (places, shard) => new ShardPresent(shard, places.Primary, places.Copies, places.Copies, null, 1))];
        List<double> times = [];
        while (times.Count < MaxRounds && times.Sum() < BudgetMs)
        {
            long start = Stopwatch.GetTimestamp();
            new MoveSchedule().Next(present, Replicas, after, balance: true, MovesPerSilo, nowMs: 0, out _);
            times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        times.Sort();
        return string.Create(CultureInfo.InvariantCulture, $"{times[times.Count / 2]:N0} ms");
    }
}
