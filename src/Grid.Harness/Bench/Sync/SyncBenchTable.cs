using Grid.Harness.Bench.Reports;
using static Grid.Harness.Bench.Reports.ReportTable;

namespace Grid.Harness.Bench.Sync;

/// <summary>Formats a <see cref="SyncBenchReport"/>. The sync of the newly joined silo comes first, because users meet it most.</summary>
internal static class SyncBenchTable
{
    public static ReportTable Of(SyncBenchReport report)
    {
        double dataBytes = report.DataBytes;
        string cohort = report.Replicas > 1 ? $", {report.Replicas} replicas" : "";
        string data = $"{report.Data}: {Cell(report.Records)} records, {Cell(dataBytes / 1e6)} MB";
        string settings = (report.Tls ? ", TLS" : "") + (report.Disk ? ", disk" : "") + (report.Zones ? ", zones" : "");
        string title = $"{data}, {report.Compression}, {report.Link}{cohort}{settings}";
        ReportTable table = new(title, "grid, new silo", "grid, later", "redis-server");
        Row("full sync, seconds", "0.00", static round => round.Seconds);
        table.AddRow("  all later rounds", "", string.Join(' ', report.Grid.Select(static round => Cell(round.Seconds, "0.00"))), "");
        if (report.Redis is not null)
            table.AddRow("  grid / redis-server", Cell(report.JoinedRatio, "0.00"), Cell(report.Ratio, "0.00"), "");
        if (report.Valkey is { Seconds: var valkey })
            Row("  relative to valkey-server with LZ4", "0.00", round => round.Seconds / valkey);
        table.AddRow("  from process start", Cell(report.Joined.StartupSeconds + report.Joined.Seconds, "0.00"), "", "");
        Row("  MB of data per second", "N0", round => dataBytes / 1e6 / round.Seconds);
        Row("snapshots encoded, MB", "N0", static round => round.Primary?.RawBytes / 1e6);
        Row("  relative to the data", "0.00", round => round.Primary?.RawBytes / Math.Max(1, dataBytes));
        Row("  sent to each replica, MB", "N0", round => round.Primary?.WireBytes / 1e6 / report.Replicas);
        Row("  percent of the data", "0.0", round => 100.0 * round.Primary?.WireBytes / report.Replicas / Math.Max(1, dataBytes));
        Row("write latency: p50 before, ms", "0.00", static round => round.Before.P50Ms);
        Row("  p99 before", "0.00", static round => round.Before.P99Ms);
        Row("  max before", "0.0", static round => round.Before.MaxMs);
        Row("  p50 during", "0.00", static round => round.During.P50Ms);
        Row("  p99 during", "0.00", static round => round.During.P99Ms);
        Row("  p99 during / before", "0.0", static round => round.During.P99Ms / round.Before.P99Ms);
        Row("  max during", "0.0", static round => round.During.MaxMs);
        Row("  failed", "N0", static round => round.During.Failed);
        Row("mutations before: on the wire / raw, percent", "0.0",
            static round => round.Replicated is { RawBytes: > 0 } writes ? 100.0 * writes.WireBytes / writes.RawBytes : null);
        Row("  CPU time of two silos per write, us", "N0", static round => 1e3 * round.Replicated?.CpuMs / Math.Max(1, round.Before.Writes));
        Row("primary: resident memory growth, MiB", "N0", static round => Mebibytes(round.Primary?.ResidentPeakBytes - round.Primary?.ResidentBytes));
        Row("  accounted by Grid, MiB", "N0", static round => Mebibytes(round.Primary?.AccountedPeakBytes));
        Row("  limit: 5% of the data + 64 MiB", "N0", round => round.Primary is null ? null : Mebibytes(dataBytes * 0.05) + 64);
        Row("  CPU time, seconds", "0.00", static round => round.Primary?.CpuMs / 1e3);
        Row("  JIT compilation, seconds", "0.00", static round => round.Primary?.CompilingMs / 1e3);
        Row("  GC pauses, ms", "0.0", static round => round.Primary?.GcPauseMs);
        Row("replica: CPU time, seconds", "0.00", static round => round.Replica?.CpuMs / 1e3);
        Row("  JIT compilation, seconds", "0.00", static round => round.Replica?.CompilingMs / 1e3);
        Row("  GC pauses, ms", "0.0", static round => round.Replica?.GcPauseMs);
        table.AddRow("copies equal", "", report.CopiesEqual ? "yes" : "NO", "");
        return table;

        void Row(string name, string format, Func<SyncRound, double?> value) => table.AddRow(
            name,
            Cell(value(report.Joined), format),
            Cell(value(report.Median), format),
            Cell(report.Redis is { } redis ? value(redis) : null, format));
    }

    private static double? Mebibytes(double? bytes) => bytes / (1 << 20);
}
