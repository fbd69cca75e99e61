using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Grid.Client;
using Grid.Harness.Processes;
using Grid.Server;

namespace Grid.Harness.Bench.Sync;

/// <summary>Pauses the replica silo, changes a part of the data, and measures how the silo catches up after its backlogs have expired.</summary>
internal sealed class DeltaBench(
    SyncBenchOptions options, HarnessClient cluster, IKeyspace keyspace, AnsweringProcess primary, AnsweringProcess replica, int shards)
{
    /// <summary>The age limit of the backlogs. By size, the default backlogs would still cover the changes.</summary>
    public const int BacklogMs = 1000;

    /// <summary>One in this many changes is a deletion.</summary>
    private const int DeletedShare = 10;

    private const int ChangesAtOnce = 1000;

    private static readonly TimeSpan BacklogWait = TimeSpan.FromMilliseconds(2 * BacklogMs);

    public async Task<DeltaBenchReport> RunAsync(Action<string> progress, CancellationToken cancellation)
    {
        List<DeltaRound> rounds = [];
        while (rounds.Count < options.Rounds)
        {
            DeltaRound round = await RunRoundAsync(rounds.Count, cancellation);
            progress($"grid: caught up in {round.Seconds:0.00} s with {round.WireBytes:N0} bytes; {round.DeltaSyncs} delta syncs");
            rounds.Add(round);
        }

        return new DeltaBenchReport(options.ChangedPercent, shards, rounds);
    }

    private async Task<DeltaRound> RunRoundAsync(int round, CancellationToken cancellation)
    {
        await AskAsync<SyncSiloReport>(replica, SyncBenchSilo.BeginRequest, cancellation);
        Signal(ProcessSignal.Stop);
        try
        {
            await ChangeWhileAwayAsync(round, cancellation);
            using SyncForeground foreground =
                new(options.Data, options.Records, options.Foreground, async (key, value) => await keyspace.SetAsync(key.Span, value.Span));
            await AskAsync<SyncSiloReport>(primary, SyncBenchSilo.BeginRequest, cancellation);
            foreground.Take();
            Signal(ProcessSignal.Continue);
            return await MeasureAsync(foreground, cancellation);
        }
        finally
        {
            ProcessSignal.TrySend(replica.Id, ProcessSignal.Continue);
        }
    }

    private async Task ChangeWhileAwayAsync(int round, CancellationToken cancellation)
    {
        await SyncBench.UntilAsync(cluster, static status => status.Shards.All(static shard => shard.InSync.Count == 1), "the paused silo is in no in-sync set", cancellation);
        long changes = Math.Max(1, (long)(options.Records * options.ChangedPercent / 100));
        byte[] key = new byte[DataSet.KeyBytes], value = new byte[DataSet.ValueBytesMax];
        List<Task> writes = [];
        for (long change = 0; change < changes; change++)
        {
            long record = (((long)((Int128)change * options.Records / changes)) + round) % options.Records;
            options.Data.WriteKey(record, key);
            writes.Add(change % DeletedShare == 0
                ? keyspace.DeleteAsync(key, cancellationToken: cancellation).AsTask()
                : keyspace.SetAsync(key, value.AsSpan(0, options.Data.WriteValue(options.Records + record, value)), cancellationToken: cancellation).AsTask());
            if (writes.Count < ChangesAtOnce && change < changes - 1)
                continue;
            await Task.WhenAll(writes);
            writes.Clear();
        }

        await Task.Delay(BacklogWait, cancellation);
    }

    private async Task<DeltaRound> MeasureAsync(SyncForeground foreground, CancellationToken cancellation)
    {
        long resumedAt = Stopwatch.GetTimestamp();

        // A status request costs the silos a lot of CPU time, so it only confirms the end.
        while ((await AskAsync<DeltaCounts>(replica, SyncBenchSilo.DeltasRequest, cancellation)).Following < shards)
        {
            if (Stopwatch.GetElapsedTime(resumedAt) > SyncBench.SyncLimit)
                throw new CommandException(ExitCode.Failed, $"the resumed silo has not caught up after {SyncBench.SyncLimit.TotalMinutes} minutes.");
            await Task.Delay(SyncBench.StatusPause, cancellation);
        }

        await SyncBench.UntilAsync(cluster, static status => status.Shards.All(static shard => shard.InSync.Count == 2), "every shard has its replica in sync", cancellation);
        long endedAt = Stopwatch.GetTimestamp();
        ForegroundLatency during = foreground.Take();
        SyncSiloReport sender = await AskAsync<SyncSiloReport>(primary, SyncBenchSilo.ReportRequest, cancellation);
        SyncSiloReport receiver = await AskAsync<SyncSiloReport>(replica, SyncBenchSilo.ReportRequest, cancellation);
        DeltaCounts loaded = await AskAsync<DeltaCounts>(replica, SyncBenchSilo.DeltasRequest, cancellation);
        DeltaCounts sent = await AskAsync<DeltaCounts>(primary, SyncBenchSilo.DeltasRequest, cancellation);
        return new DeltaRound(
            Stopwatch.GetElapsedTime(loaded.Completed > 0 ? Math.Max(loaded.BeganAt, resumedAt) : resumedAt, endedAt).TotalSeconds,
            Stopwatch.GetElapsedTime(resumedAt, endedAt).TotalSeconds,
            sent.WireBytes + sender.WireBytes,
            loaded.Completed,
            sender.CpuMs + receiver.CpuMs,
            during);
    }

    private void Signal(int signal)
    {
        if (!ProcessSignal.TrySend(replica.Id, signal))
            throw new CommandException(ExitCode.Failed, string.Create(CultureInfo.InvariantCulture, $"failed to send signal {signal} to the replica silo."));
    }

    private static async Task<T> AskAsync<T>(AnsweringProcess silo, string question, CancellationToken cancellation) =>
        JsonSerializer.Deserialize<T>(await silo.AskAsync(question, cancellation))!;
}
