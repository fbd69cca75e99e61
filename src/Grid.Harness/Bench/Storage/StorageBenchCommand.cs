using System.CommandLine;
using System.Globalization;
using Grid.Server;
using Grid.Server.Terminals;
using Grid.Silo;

namespace Grid.Harness.Bench.Storage;

/// <summary><c>grid bench storage</c>: measures the storage engine in this process.</summary>
internal static class StorageBenchCommand
{
    public static Command Create()
    {
        StorageBenchOptions defaults = new();
        Option<int> entries = new("--entries") { Description = "The number of entries.", DefaultValueFactory = _ => defaults.Entries };
        Option<int> keyBytes = new("--key-bytes") { Description = "The key size in bytes, at least 8.", DefaultValueFactory = _ => defaults.KeyBytes };
        Option<int> valueBytes = new("--value-bytes") { Description = "The value size in bytes.", DefaultValueFactory = _ => defaults.ValueBytes };
        Option<bool> ttl = new("--ttl") { Description = "Give every entry a time to live." };
        Option<int> operations = new("--operations") { Description = "The number of random operations per measurement.", DefaultValueFactory = _ => defaults.Operations };
        Option<int> rounds = new("--rounds") { Description = "The number of rounds. The median and the best are reported.", DefaultValueFactory = _ => defaults.Rounds };
        Option<int> shards = new("--shards") { Description = "The number of stores to spread the entries over.", DefaultValueFactory = _ => defaults.Shards };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Command storage = new("storage", "Measure the storage engine without a cluster: bytes per entry, throughput and worst-case latency.") { entries, keyBytes, valueBytes, ttl, operations, rounds, shards, json };
        entries.Limit(1, 2_000_000_000);
        keyBytes.Limit(8, 1024);
        valueBytes.Limit(1, 1 << 20);
        operations.Limit(1, 2_000_000_000);
        rounds.Limit(1, 1000);
        shards.Limit(1, GridOptions.ShardCountMax);
        storage.SetAction((parsed, cancellation) =>
        {
            List<StorageBenchResult> results = [];
            new StorageBench(new StorageBenchOptions
            {
                Entries = parsed.GetValue(entries),
                KeyBytes = parsed.GetValue(keyBytes),
                ValueBytes = parsed.GetValue(valueBytes),
                Ttl = parsed.GetValue(ttl),
                Operations = parsed.GetValue(operations),
                Rounds = parsed.GetValue(rounds),
                Shards = parsed.GetValue(shards),
            }).Run(result =>
            {
                cancellation.ThrowIfCancellationRequested();
                results.Add(result);
                if (!parsed.GetValue(json))
                    Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{result.Name,-48} {result.Median,16:N2} {result.Unit,-8} best {result.Best,16:N2}"));
            });
            if (parsed.GetValue(json))
                Terminal.WriteJson(results);
            return Task.FromResult(ExitCode.Done);
        });
        return storage;
    }
}
