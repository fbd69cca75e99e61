using System.Globalization;
using Grid.Harness.Bench.Reports;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Sync;

/// <summary>One measured first sync, or a part of its cost, in seconds.</summary>
/// <param name="Seconds">The duration.</param>
/// <param name="PrimaryCpuSeconds">The CPU time of the primary silo.</param>
/// <param name="ReplicaCpuSeconds">The CPU time of the new silo.</param>
/// <param name="JitSeconds">The time that both silos spent on JIT compilation.</param>
internal readonly record struct SyncCost(double Seconds, double PrimaryCpuSeconds, double ReplicaCpuSeconds, double JitSeconds)
{
    public static SyncCost operator -(SyncCost left, SyncCost right) => new(
        left.Seconds - right.Seconds,
        left.PrimaryCpuSeconds - right.PrimaryCpuSeconds,
        left.ReplicaCpuSeconds - right.ReplicaCpuSeconds,
        left.JitSeconds - right.JitSeconds);

    public static SyncCost operator *(SyncCost cost, double factor) =>
        new(cost.Seconds * factor, cost.PrimaryCpuSeconds * factor, cost.ReplicaCpuSeconds * factor, cost.JitSeconds * factor);
}

/// <summary>A first sync of some data.</summary>
internal readonly record struct SyncSample(double Entries, double Bytes, SyncCost Cost);

/// <summary>The cost of a new silo's sync as a sum of four terms. This is also the JSON output of <c>grid bench sync --account</c>.</summary>
/// <param name="Fixed">The cost that every first sync has.</param>
/// <param name="PerShard">The cost of each shard.</param>
/// <param name="PerEntry">The cost of each entry.</param>
/// <param name="PerByte">The cost of each byte of keys and values.</param>
internal sealed record SyncAccount(SyncCost Fixed, SyncCost PerShard, SyncCost PerEntry, SyncCost PerByte)
{
    /// <summary>The number of shards in all measurements but the first.</summary>
    public const int Shards = 64;

    private const string ShardSetting = "Grid:ShardCount=";

    /// <summary>Measures four first syncs: one empty shard, many empty shards, small entries and large entries.</summary>
    /// <param name="options">The options, of which the data set, the rounds and the shard count are ignored.</param>
    /// <param name="run">Runs the benchmark with new processes.</param>
    public static async Task<SyncAccount> MeasureAsync(SyncBenchOptions options, Func<SyncBenchOptions, Task<SyncBenchReport>> run)
    {
        SyncSample one = await SampleAsync('S', scale: 0, shards: 1);
        SyncSample many = await SampleAsync('S', scale: 0, Shards);
        SyncSample small = await SampleAsync('S', options.Scale, Shards);
        SyncSample large = await SampleAsync('J', options.Scale, Shards);
        return Solve(one.Cost, many.Cost, small, large);

        async Task<SyncSample> SampleAsync(char data, double scale, int shards)
        {
            IEnumerable<string> others = options.Settings.Where(static setting => !setting.StartsWith(ShardSetting, StringComparison.OrdinalIgnoreCase));
            SyncBenchReport report = await run(options with
            {
                Data = DataSet.All.Single(set => set.Name == data),
                Scale = scale,
                Rounds = 0,
                Redis = false,
                Settings = [.. others, ShardSetting + shards.ToString(CultureInfo.InvariantCulture)],
            });
            (SyncSiloReport primary, SyncSiloReport replica) = (report.Joined.Primary!, report.Joined.Replica!);
            SyncCost cost = new(report.Joined.Seconds, primary.CpuMs / 1e3, replica.CpuMs / 1e3, (primary.CompilingMs + replica.CompilingMs) / 1e3);
            return new SyncSample(report.Records, report.DataBytes, cost);
        }
    }

    /// <summary>Solves for the four terms. The two samples must differ in their entry size.</summary>
    public static SyncAccount Solve(SyncCost oneShard, SyncCost allShards, SyncSample small, SyncSample large)
    {
        SyncCost perShard = (allShards - oneShard) * (1.0 / (Shards - 1));
        (SyncCost ofSmall, SyncCost ofLarge) = (small.Cost - allShards, large.Cost - allShards);
        double inverse = 1 / ((small.Entries * large.Bytes) - (large.Entries * small.Bytes));
        return new SyncAccount(
            oneShard - perShard,
            perShard,
            ((ofSmall * large.Bytes) - (ofLarge * small.Bytes)) * inverse,
            ((ofLarge * small.Entries) - (ofSmall * large.Entries)) * inverse);
    }

    public ReportTable ToTable()
    {
        ReportTable table = new("first sync of a new silo, seconds", "duration", "primary CPU", "replica CPU", "JIT of both");
        Row("fixed", Fixed);
        Row($"for {Shards} shards", PerShard * Shards);
        Row("for a million entries", PerEntry * 1e6);
        Row("for a GB", PerByte * 1e9);
        return table;

        void Row(string name, SyncCost cost) =>
            table.AddRow(name, Text(cost.Seconds), Text(cost.PrimaryCpuSeconds), Text(cost.ReplicaCpuSeconds), Text(cost.JitSeconds));

        static string Text(double seconds) => Cell(seconds, "0.00");
    }
}
