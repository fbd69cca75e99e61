using System.Globalization;
using Grid.Harness.Bench.Reports;
using Grid.Harness.Bench.Running;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Sync;

/// <summary>The result of one return of a paused silo.</summary>
/// <param name="Seconds">The time from the first accepted attach until the last shard is in sync.</param>
/// <param name="ResumedSeconds">The same from the end of the pause, which adds the time until the cluster accepts the silo again.</param>
/// <param name="WireBytes">The bytes of all delta syncs in both directions, and of any full syncs.</param>
/// <param name="DeltaSyncs">The number of shards that got a delta sync.</param>
/// <param name="CpuMs">The CPU time of both silos, in milliseconds.</param>
/// <param name="During">The write latency from the end of the pause.</param>
internal sealed record DeltaRound(double Seconds, double ResumedSeconds, long WireBytes, int DeltaSyncs, double CpuMs, ForegroundLatency During);

/// <summary>The results of <c>--changed</c>.</summary>
/// <param name="ChangedPercent">The share of the records that changed while the silo was paused.</param>
/// <param name="Shards">The number of shards.</param>
/// <param name="Rounds">The returns of the silo. The first includes JIT compilation.</param>
internal sealed record DeltaBenchReport(double ChangedPercent, int Shards, IReadOnlyList<DeltaRound> Rounds)
{
    /// <summary>The round with the median duration.</summary>
    public DeltaRound Median => Rounds.MedianBy(static round => round.Seconds);

    /// <summary>Lists the first and the median round beside the full syncs of the new silo and of the median later round.</summary>
    public ReportTable ToTable(SyncRound firstFull, SyncRound medianFull)
    {
        ReportTable table = new($"a silo returns after {Cell(ChangedPercent, "G")}% of the records changed", "first", "median");
        Row("delta sync, seconds", "0.00", static (round, _) => round.Seconds);
        Row("  delta / full sync", "0.00", static (round, full) => round.Seconds / full.Seconds);
        Row("  from the end of the pause", "0.00", static (round, _) => round.ResumedSeconds);
        Row("on the wire, MB", "0.00", static (round, _) => round.WireBytes / 1e6);
        Row("  delta / full sync, percent", "0.0", static (round, full) => 100.0 * round.WireBytes / full.Primary!.WireBytes);
        Row(string.Create(CultureInfo.InvariantCulture, $"shards with a delta sync, of {Shards}"), "N0", static (round, _) => round.DeltaSyncs);
        Row("CPU time of both silos, seconds", "0.00", static (round, _) => round.CpuMs / 1e3);
        Row("write latency: p99 during, ms", "0.00", static (round, _) => round.During.P99Ms);
        Row("  max during", "0.0", static (round, _) => round.During.MaxMs);
        Row("  failed", "N0", static (round, _) => round.During.Failed);
        return table;

        void Row(string name, string format, Func<DeltaRound, SyncRound, double> value) =>
            table.AddRow(name, Cell(value(Rounds[0], firstFull), format), Cell(value(Median, medianFull), format));
    }
}
