using System.Diagnostics;
using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Harness.Chaos.Load;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Harness.Chaos.Measure;

/// <summary>Injects one fault at a time under a light write load, and measures its effect on the writers.</summary>
internal sealed class MeasureRun(ChaosNetwork network, ChaosOptions options, Action<string> progress)
{
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan AfterTime = TimeSpan.FromSeconds(6);
    private static readonly TimeSpan WritePause = TimeSpan.FromMilliseconds(20);

    /// <summary>Runs each scenario and returns the results after the warm-up runs.</summary>
    public async Task<IReadOnlyList<FailoverTimes>> RunAsync(IReadOnlyList<string> what, int warmUp, int runs, CancellationToken cancellation)
    {
        await using ChaosCluster cluster = await ChaosCluster.StartAsync(network, options, cancellation);
        await using StreamWriter log = new(Path.Combine(options.Folder, "clients.log"));
        var security = ChaosSecurity.Of(options);
        List<HarnessClient> clients = [];
        try
        {
            for (int i = 0; i < options.Clients; i++)
                clients.Add(await ConnectAsync(security.LogInAsApplication));
            await using HarnessClient observing = await ConnectAsync(security.LogInAsAdministrator);
            ClusterObserver observer = new(observing);
            await ExpectHealthyAsync(cluster, observer, cancellation);
            List<FailoverTimes> all = [];
            foreach (string kind in what)
            {
                for (int run = 0; run < warmUp + runs; run++)
                {
                    FailoverTimes times = await MeasureAsync(cluster, observer, clients, kind, run, cancellation);
                    progress(run < warmUp ? $"warm-up: {times}" : times.ToString());
                    if (run >= warmUp)
                        all.Add(times);
                }
            }

            return all;
        }
        finally
        {
            foreach (HarnessClient client in clients)
                await client.DisposeAsync();
        }

        Task<HarnessClient> ConnectAsync(Action<IServiceCollection> logIn) =>
            ChaosClient.ConnectAsync(network.Silos, log, cancellation, client => logIn(client.Services));
    }

    private Task<FailoverTimes> MeasureAsync(ChaosCluster cluster, ClusterObserver observer, List<HarnessClient> clients, string kind, int run, CancellationToken cancellation) => kind switch
    {
        "rolling" => RollAsync(cluster, observer, clients, cancellation),
        "handover" => HandOverAsync(cluster, observer, clients, run, cancellation),
        _ => FailAsync(cluster, observer, clients, kind, 1 + (run % (cluster.Count - 1)), cancellation),
    };

    /// <summary>Kills, freezes or stops one silo.</summary>
    private async Task<FailoverTimes> FailAsync(ChaosCluster cluster, ClusterObserver observer, List<HarnessClient> clients, string kind, int silo, CancellationToken cancellation)
    {
        HistoryClock clock = new();
        await using WriteProbe probe = new(clients, options.Shards, WritePause, clock);
        await Task.Delay(QuietTime, cancellation);
        ClusterStatus before = await StatusAsync(observer, cancellation);
        string address = before.Silos.Single(known => known.Name == ChaosCluster.NameOf(silo) && known.State == "Active").Address;
        LoggedProcess process = cluster.Silo(silo)!;
        if (kind != "freeze")
            await observer.NoteGoneAsync(ChaosCluster.NameOf(silo));
        cluster.Mark(string.Create(CultureInfo.InvariantCulture, $"{kind} silo-{silo} {address}"));
        long fault = clock.NowUs;
        Do(kind, process);
        await Task.Delay(AfterTime, cancellation);
        await probe.UntilWrittenSinceAsync(fault, RecoveryTimeout, cancellation);
        IReadOnlyList<ProbedWrite> writes = await probe.StopAsync();
        if (kind == "freeze")
            process.Thaw();
        else
            await process.EndsWithinAsync(RecoveryTimeout);
        cluster.StartSilo(silo);
        await ExpectHealthyAsync(cluster, observer, cancellation);
        return FailoverTimes.Of($"{kind} silo-{silo}", writes, fault, before, address) with { Lost = await probe.CountLostAsync(clients[0]) };
    }

    private static void Do(string kind, LoggedProcess process)
    {
        switch (kind)
        {
            case "kill":
                process.Kill();
                break;
            case "freeze":
                process.Freeze();
                break;
            default:
                process.Terminate();
                break;
        }
    }

    /// <summary>Hands over one shard's primary to one of its replicas.</summary>
    private async Task<FailoverTimes> HandOverAsync(ChaosCluster cluster, ClusterObserver observer, List<HarnessClient> clients, int run, CancellationToken cancellation)
    {
        HistoryClock clock = new();
        await using WriteProbe probe = new(clients, options.Shards, WritePause, clock);
        await Task.Delay(QuietTime, cancellation);
        int shard = run % options.Shards;
        long asked = Stopwatch.GetTimestamp();
        while (true)
        {
            ClusterStatus before = await StatusAsync(observer, cancellation);
            long began = clock.NowUs;
            string? problem = await TryHandOverAsync(clients[0], before.Shards[shard]);
            double took = (clock.NowUs - began) / 1000.0;
            if (problem is null)
            {
                await Task.Delay(QuietTime, cancellation);
                await probe.UntilWrittenSinceAsync(began, RecoveryTimeout, cancellation);
                IReadOnlyList<ProbedWrite> writes = [.. (await probe.StopAsync()).Where(write => write.Shard == shard)];
                await ExpectHealthyAsync(cluster, observer, cancellation);
                return FailoverTimes.Of(string.Create(CultureInfo.InvariantCulture, $"handover shard {shard}, call took {took:0} ms"), writes, began, before, null) with { Lost = await probe.CountLostAsync(clients[0]) };
            }

            if (Stopwatch.GetElapsedTime(asked) > RecoveryTimeout)
                throw new CommandException(ExitCode.Failed, $"failed to hand over shard {shard} within {RecoveryTimeout.TotalSeconds} s: {problem}");

            // The cluster may be moving this shard itself, so retry.
            await Task.Delay(WritePause, cancellation);
        }
    }

    private static async Task<string?> TryHandOverAsync(HarnessClient client, ShardStatus shard)
    {
        if (shard.InSync.FirstOrDefault(silo => silo != shard.Primary) is not { } receiver)
            return "no replica is in sync";
        try
        {
            return await client.Grains.GetGrain<IShardReplicationGrain>(shard.Shard).HandOverAsync(receiver);
        }
        catch (Exception silence) when (silence is OrleansException or TimeoutException)
        {
            // The primary may already be moving.
            return silence.Message;
        }
    }

    /// <summary>Restarts all silos one at a time, waiting for the cluster to recover after each.</summary>
    private async Task<FailoverTimes> RollAsync(ChaosCluster cluster, ClusterObserver observer, List<HarnessClient> clients, CancellationToken cancellation)
    {
        HistoryClock clock = new();
        await using WriteProbe probe = new(clients, options.Shards, WritePause, clock);
        await Task.Delay(QuietTime, cancellation);
        ClusterStatus before = await StatusAsync(observer, cancellation);
        long began = clock.NowUs;
        for (int silo = 0; silo < cluster.Count; silo++)
        {
            await observer.NoteGoneAsync(ChaosCluster.NameOf(silo));
            cluster.Mark(string.Create(CultureInfo.InvariantCulture, $"rolling: stop silo-{silo}"));
            LoggedProcess process = cluster.Silo(silo)!;
            process.Terminate();
            if (!await process.EndsWithinAsync(RecoveryTimeout))
                throw new CommandException(ExitCode.Failed, $"silo-{silo} did not exit within {RecoveryTimeout.TotalSeconds} s of SIGTERM.");
            cluster.StartSilo(silo);
            await ExpectHealthyAsync(cluster, observer, cancellation);
        }

        FailoverTimes times = FailoverTimes.Of("rolling restart of all silos", await probe.StopAsync(), began, before, null);
        return times with { EveryKeyWritableMs = 0, Lost = await probe.CountLostAsync(clients[0]) };
    }

    private static async Task<ClusterStatus> StatusAsync(ClusterObserver observer, CancellationToken cancellation) =>
        await observer.UntilAnsweredAsync(RecoveryTimeout, cancellation) ?? throw new CommandException(ExitCode.Failed, "no silo returned the cluster status.");

    private async Task ExpectHealthyAsync(ChaosCluster cluster, ClusterObserver observer, CancellationToken cancellation)
    {
        if (await cluster.UntilHealthyAsync(observer, RecoveryTimeout, cancellation) is { } missing)
            throw new CommandException(ExitCode.Failed, $"the cluster did not recover within {RecoveryTimeout.TotalSeconds} s: {missing}; logs are in {options.Folder}.");
    }
}
