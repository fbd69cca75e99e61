using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Sync;

/// <summary>Triggers a full sync, by starting the replica silo or by dropping its replicas, and measures it.</summary>
/// <remarks>
/// The primary silo reports when the sync is complete. Polling a cluster status would take CPU time from the sync.
/// </remarks>
internal sealed class SyncBenchRound(
    SyncBenchOptions options, HarnessClient cluster, AnsweringProcess primary, int shards, SyncForeground foreground, Action<string> progress)
{
    private ForegroundLatency? _before;
    private ReplicatedWrites? _replicated;
    private long _began;
    private TimeSpan _startup;

    /// <summary>Starts the replica silos. Timing starts when the primary silo sees one as a member.</summary>
    public async Task StartReplicasAsync(Func<Task> start, CancellationToken cancellation)
    {
        await MeasureBeforeAsync([], cancellation);

        // The first report compiles its serializer, which must not count as part of the sync.
        await AskAsync(primary, SyncBenchSilo.BeginRequest, cancellation);
        long launched = Stopwatch.GetTimestamp();
        Task starting = start();

        // Exclude the process startup from the measurement.
        while ((_began = await AskNumberAsync(SyncBenchSilo.JoinedRequest, cancellation)) == 0 && !starting.IsFaulted)
            await PauseAsync(launched, "no replica silo has joined", cancellation);
        foreground.Take();
        await starting;
        _startup = Stopwatch.GetElapsedTime(launched, _began);
    }

    /// <summary>Drops all replicas at once. Timing starts just before the first request.</summary>
    public async Task DropReplicasAsync(AnsweringProcess replica, CancellationToken cancellation)
    {
        await MeasureBeforeAsync([primary, replica], cancellation);

        // A status omits a silo, and its replicas, if the silo takes more than a second to respond.
        ClusterStatus? whole = null;
        await SyncBench.UntilAsync(cluster, status => (whole = status).Shards.All(IsInSync), "every shard has its replica in sync", cancellation);
        (int Shard, string Silo)[] replicas = [.. whole!.Shards.SelectMany(static shard => shard.Copies).Where(static copy => !copy.IsPrimary).Select(static copy => (copy.Shard, copy.Silo))];
        await AskAsync(primary, SyncBenchSilo.BeginRequest, cancellation);
        await AskAsync(replica, SyncBenchSilo.BeginRequest, cancellation);
        foreground.Take();
        (_began, _startup) = (Stopwatch.GetTimestamp(), TimeSpan.Zero);
        string?[] problems = await Task.WhenAll(replicas.Select(dropped => cluster.Operator.DropReplicaAsync(dropped.Shard, dropped.Silo)));
        if (problems.FirstOrDefault(static problem => problem is not null) is { } problem)
            throw new CommandException(ExitCode.Failed, $"failed to drop a replica: {problem}.");
    }

    /// <summary>Waits until every shard has a complete, in-sync replica.</summary>
    public async Task<SyncRound> WaitAsync(AnsweringProcess replica, CancellationToken cancellation)
    {
        int replicas = shards * options.Replicas;
        while (replicas - await AskNumberAsync(SyncBenchSilo.SyncedRequest, cancellation) is var left and > 0)
            await PauseAsync(_began, $"{left} replicas are still not in sync", cancellation);
        double seconds = Stopwatch.GetElapsedTime(_began).TotalSeconds;
        ForegroundLatency during = foreground.Take();
        SyncSiloReport sent = await AskAsync(primary, SyncBenchSilo.ReportRequest, cancellation);
        SyncSiloReport loaded = await AskAsync(replica, SyncBenchSilo.ReportRequest, cancellation);
        SyncRound round = new(seconds, _before!, during, sent, loaded)
        {
            BeganAt = _began,
            StartupSeconds = _startup.TotalSeconds,
            Replicated = _replicated,
        };
        progress($"grid: synced in {round.Seconds:0.00} s; write p99 {round.Before.P99Ms:0.00} ms before, {round.During.P99Ms:0.00} ms during, max {round.During.MaxMs:0.0} ms");
        return round;
    }

    private static Task PauseAsync(long since, string problem, CancellationToken cancellation) =>
        Stopwatch.GetElapsedTime(since) < SyncBench.SyncLimit
            ? Task.Delay(SyncBench.StatusPause, cancellation)
            : throw new CommandException(ExitCode.Failed, $"{problem} after {SyncBench.SyncLimit.TotalMinutes} minutes.");

    private async Task<long> AskNumberAsync(string question, CancellationToken cancellation) =>
        long.Parse(await primary.AskAsync(question, cancellation), CultureInfo.InvariantCulture);

    /// <summary>
    /// Checks the copies as well as the in-sync set, because the shard record may still list a copy that was just dropped.
    /// </summary>
    private bool IsInSync(ShardStatus shard) =>
        shard.InSync.Count == options.Replicas + 1 && shard.Copies.Count == options.Replicas + 1
        && shard.Copies.All(static copy => copy.State == "Complete" && (copy.IsPrimary || copy.Phase == "Following"));

    private static async Task<SyncSiloReport> AskAsync(AnsweringProcess silo, string question, CancellationToken cancellation) =>
        JsonSerializer.Deserialize<SyncSiloReport>(await silo.AskAsync(question, cancellation))!;

    /// <summary>Lets the write load settle, then measures its baseline latency and its cost on the given silos.</summary>
    private async Task MeasureBeforeAsync(AnsweringProcess[] silos, CancellationToken cancellation)
    {
        await Task.Delay(options.Before / 2, cancellation);
        await Task.WhenAll(silos.Select(silo => AskAsync(silo, SyncBenchSilo.BeginRequest, cancellation)));
        foreground.Take();
        await Task.Delay(options.Before, cancellation);
        _before = foreground.Take();
        SyncSiloReport[] reports = await Task.WhenAll(silos.Select(silo => AskAsync(silo, SyncBenchSilo.ReportRequest, cancellation)));
        if (reports is [var sender, var receiver])
            _replicated = new ReplicatedWrites(sender.MutationRawBytes, sender.MutationWireBytes, sender.CpuMs + receiver.CpuMs);
    }
}
