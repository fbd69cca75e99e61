using System.CommandLine;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using Grid.Silo;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Storage;

/// <summary><c>grid bench storage</c>: measures the storage engine in this process.</summary>
internal static class StorageBenchCommand
{
    public static Command Create()
    {
        StorageBenchOptions defaults = new();
        Command command = new(
            "storage", "Measure the storage engine without a cluster: bytes per entry, throughput and worst-case latency.");
        Option<int> entries = command.AddOption("--entries", defaults.Entries, "The number of entries.").Limit(1, 2_000_000_000);
        Option<int> keyBytes = command.AddOption("--key-bytes", defaults.KeyBytes, "The key size in bytes, at least 8.").Limit(8, 1024);
        Option<int> valueBytes = command.AddOption("--value-bytes", defaults.ValueBytes, "The value size in bytes.").Limit(1, 1 << 20);
        Option<bool> ttl = command.AddOption<bool>("--ttl", "Give every entry a time to live.");
        Option<int> operations = command.AddOption("--operations", defaults.Operations, "The number of random operations per measurement.")
            .Limit(1, 2_000_000_000);
        Option<int> rounds = command.AddOption("--rounds", defaults.Rounds, "The number of rounds. The median and the best are reported.")
            .Limit(1, 1000);
        Option<int> shards = command.AddOption("--shards", defaults.Shards, "The number of stores to spread the entries over.")
            .Limit(1, GridOptions.ShardCountMax);
        return command.Runs(run =>
        {
            List<StorageBenchResult> results = [];
            LiveTable table = new(run.LiveOutput, ("", -64), ("median", 14), ("best", 14), ("unit", -4));
            new StorageBench(new StorageBenchOptions
            {
                Entries = run.Get(entries),
                KeyBytes = run.Get(keyBytes),
                ValueBytes = run.Get(valueBytes),
                Ttl = run.Get(ttl),
                Operations = run.Get(operations),
                Rounds = run.Get(rounds),
                Shards = run.Get(shards),
            }).Run(result =>
            {
                run.Cancellation.ThrowIfCancellationRequested();
                results.Add(result);
                table.AddRow(result.Name, Cell(result.Median, "N2"), Cell(result.Best, "N2"), result.Unit);
            });
            return Task.FromResult(new BenchReport(results));
        });
    }
}
