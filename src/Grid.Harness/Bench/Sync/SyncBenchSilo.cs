using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;
using Grid.Harness.Processes;
using Grid.Server;
using Microsoft.Extensions.Hosting;

namespace Grid.Harness.Bench.Sync;

/// <summary>
/// A child process of <c>grid bench sync</c>. It runs the same silo as <c>grid serve</c>, and reports its memory use and sync traffic on
/// request.
/// </summary>
internal static class SyncBenchSilo
{
    /// <summary>The hidden command that runs <see cref="RunAsync"/>.</summary>
    public const string SiloCommand = "bench-sync-silo";

    /// <summary>The request that starts a measurement.</summary>
    public const string BeginRequest = "begin";

    /// <summary>The request for a <see cref="SyncSiloReport"/>.</summary>
    public const string ReportRequest = "report";

    /// <summary>The request for <see cref="SyncSiloMeter.JoinedAt"/>.</summary>
    public const string JoinedRequest = "joined";

    /// <summary>The request for <see cref="SyncSiloMeter.WaitForReplicas"/>.</summary>
    public const string SyncedRequest = "synced";

    /// <summary>The request for the <see cref="DeltaCounts"/>.</summary>
    public const string DeltasRequest = "deltas";

    /// <summary>Starts a silo process.</summary>
    /// <param name="name">The silo's name.</param>
    /// <param name="address">The address to listen on.</param>
    /// <param name="siloPort">The port for other silos.</param>
    /// <param name="gatewayPort">The port for clients.</param>
    /// <param name="first">The endpoint of the cluster's first silo.</param>
    /// <param name="settings">Additional settings, as KEY=VALUE.</param>
    /// <param name="within">The command prefix. Can be empty.</param>
    /// <param name="log">The log file, or null to discard the log.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public static Task<AnsweringProcess> StartAsync(
        string name, IPAddress address, int siloPort, int gatewayPort, IPEndPoint first, IEnumerable<string> settings, IReadOnlyList<string> within, string? log, CancellationToken cancellation)
    {
        string[] arguments =
        [
            SiloCommand,
            "Clustering:Provider=Development",
            $"Clustering:FirstSilo={first}",
            "Silo:ClusterId=grid-bench",
            "Silo:ServiceId=grid-bench",
            $"Silo:Name={name}",
            $"Silo:Address={address}",
            string.Create(CultureInfo.InvariantCulture, $"Silo:SiloPort={siloPort}"),
            string.Create(CultureInfo.InvariantCulture, $"Silo:GatewayPort={gatewayPort}"),
            "Silo:HttpPort=0",

            // Standard output is reserved for responses.
            "Logging:Console:LogToStandardErrorThreshold=Trace",
            .. settings,
        ];
        return AnsweringProcess.StartAsync($"Silo {name}", arguments, within, log, cancellation);
    }

    /// <summary>Runs a silo until standard input closes, and disposes it.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(IHost silo)
    {
        using IHost host = silo;
        await host.StartAsync();
        using SyncSiloMeter meter = new(host.Services);
        using DeltaMeter deltas = new(host.Services);
        await AnsweringProcess.ServeAsync(question => Answer(meter, deltas, question));
        await host.StopAsync();
        return ExitCode.Done;
    }

    private static string Answer(SyncSiloMeter meter, DeltaMeter deltas, string question)
    {
        if (question == JoinedRequest)
            return meter.JoinedAt.ToString(CultureInfo.InvariantCulture);
        if (question == SyncedRequest)
            return meter.WaitForReplicas().ToString(CultureInfo.InvariantCulture);
        if (question == DeltasRequest)
            return JsonSerializer.Serialize(deltas.Counts);
        if (question == BeginRequest)
        {
            meter.Begin();
            deltas.Begin();
        }
        else
        {
            meter.UntilAllIsCounted();
        }

        return JsonSerializer.Serialize(meter.Report());
    }
}

/// <summary>The resource use of a benchmark silo since the last <see cref="SyncBenchSilo.BeginRequest"/>.</summary>
/// <param name="JoinedAt">The <see cref="Stopwatch"/> timestamp at which a second silo joined, or 0 if there is only one silo.</param>
/// <param name="ResidentBytes">The resident memory at the start.</param>
/// <param name="ResidentPeakBytes">The peak resident memory.</param>
/// <param name="AccountedPeakBytes">The peak growth of the memory that Grid accounts for: store pages and stream buffers.</param>
/// <param name="HeapPeakBytes">The peak growth of the garbage collector's committed memory.</param>
/// <param name="GcPauseMs">The total garbage collection pause time, in milliseconds.</param>
/// <param name="Collections">The number of collections of each generation.</param>
/// <param name="AllocatedBytes">The bytes allocated.</param>
/// <param name="Snapshots">The number of snapshots sent.</param>
/// <param name="Entries">The number of entries in those snapshots.</param>
/// <param name="RawBytes">The size of those snapshots before compression.</param>
/// <param name="WireBytes">The bytes written to snapshot streams.</param>
/// <param name="CpuMs">The CPU time of the process, in milliseconds.</param>
/// <param name="MethodsCompiled">The number of JIT compilations, including tiered recompilations.</param>
/// <param name="CompilingMs">The part of <paramref name="CpuMs"/> spent on JIT compilation.</param>
internal sealed record SyncSiloReport(
    long JoinedAt,
    long ResidentBytes,
    long ResidentPeakBytes,
    long AccountedPeakBytes,
    long HeapPeakBytes,
    double GcPauseMs,
    int[] Collections,
    long AllocatedBytes,
    long Snapshots,
    long Entries,
    long RawBytes,
    long WireBytes,
    double CpuMs,
    long MethodsCompiled,
    double CompilingMs)
{
    /// <summary>The size of the mutations sent, before compression.</summary>
    public long MutationRawBytes { get; init; }

    /// <summary>The size of those mutations as sent.</summary>
    public long MutationWireBytes { get; init; }
}
