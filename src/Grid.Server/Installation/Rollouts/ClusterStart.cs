using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Installation.Hosts;
using Grid.Silo.Operators;

namespace Grid.Server.Installation.Rollouts;

/// <summary><c>grid cluster start</c> and <c>stop</c>. Unlike a rollout, they act on all silos together.</summary>
internal sealed class ClusterStart(Rollout rollout)
{
    private static readonly TimeSpan ExitCheckPeriod = TimeSpan.FromSeconds(10);

    private IReadOnlyList<PlannedSilo> Silos => rollout.Cluster.Silos;

    /// <summary>Installs and starts the silos after every host has passed its checks, and waits until the cluster is ready.</summary>
    public async Task StartAsync()
    {
        await ExpectReachableAsync();
        foreach (PlannedSilo silo in Silos)
        {
            rollout.Report(silo, "checking.");
            await rollout.HostOf(silo).PrepareAsync(model: null);
        }

        foreach (PlannedSilo silo in Silos)
        {
            rollout.Report(silo, "starting.");
            await rollout.HostOf(silo).StartAsync();
        }

        rollout.Report("Waiting for the cluster.");
        await WaitUntilReadyAsync();
        rollout.Report("The cluster is ready.");
    }

    /// <summary>Stops the silos concurrently, so that none hands its shards to a silo that is about to stop.</summary>
    /// <exception cref="CommandException">The stop would lose writes, or has lost some.</exception>
    public async Task StopAsync()
    {
        await ExpectReachableAsync();
        ServiceLog?[] before = await ReadLogsAsync();
        bool isStopped = rollout.Cluster.Runner == SiloRunner.Script && before.All(static log => log is { HasExited: true });
        if (!rollout.IsForced && !isStopped)
            await ExpectSavedAsync();
        await Task.WhenAll(Silos.Select(silo => rollout.HostOf(silo).StopAsync()));
        rollout.Report("The cluster has stopped.");
        ServiceLog?[] after = await ReadLogsAsync();
        string[] lossy = [.. Silos.Where((_, i) => LossesIn(after[i]).Except(LossesIn(before[i])).Any()).Select(static silo => silo.Host)];
        if (lossy.Length > 0)
        {
            throw new CommandException(ExitCode.No,
                $"{string.Join(", ", lossy)} stopped with writes that are on no disk. After the next start, 'grid doctor' " +
                "reports the loss.");
        }
    }

    private static IEnumerable<string> LossesIn(ServiceLog? log) =>
        (log?.Text.Split('\n') ?? []).Where(static line => line.Contains(UnsavedWrites.LossText, StringComparison.Ordinal));

    /// <summary>A cluster that does not respond must be able to stop.</summary>
    private async Task ExpectSavedAsync()
    {
        (ClusterStatus? status, string? obstacle) = await rollout.SampleAsync(Preflight.CheckStop);
        if (status is null)
            rollout.Report($"The disks were not checked: {obstacle}.");
        else
            Refusal.ThrowIf(obstacle);
    }

    /// <summary>Returns the log of each silo, or null for one that has never started.</summary>
    private Task<ServiceLog?[]> ReadLogsAsync() => Task.WhenAll(Silos.Select(async silo =>
    {
        try
        {
            return await rollout.HostOf(silo).ReadLogAsync();
        }
        catch (Exception missing) when (missing is CommandException or IOException)
        {
            return (ServiceLog?)null;
        }
    }));

    /// <summary>A name can be reassigned to a machine of another cluster, so this also compares the certificate authorities.</summary>
    private async Task ExpectReachableAsync()
    {
        foreach (PlannedSilo silo in Silos)
        {
            if (await rollout.IsForeignAsync(silo))
                throw new CommandException(ExitCode.Failed, $"the silo on {silo.Host} belongs to another cluster: its ca.crt differs.");
        }
    }

    private async Task WaitUntilReadyAsync()
    {
        string[] names = [.. Silos.Select(static silo => silo.Name)];
        long began = rollout.Time.GetTimestamp();
        long checkedAt = began;
        string? reported = null;
        while (await rollout.SampleAsync(status => RolloutHealth.CheckReady(status, names)) is (_, { } obstacle))
        {
            if (rollout.Time.GetElapsedTime(checkedAt) > ExitCheckPeriod)
            {
                foreach (PlannedSilo silo in Silos)
                    await rollout.ExpectRunningAsync(silo);
                if (obstacle != reported)
                    rollout.Report($"Still waiting, because {obstacle}.");
                reported = obstacle;
                checkedAt = rollout.Time.GetTimestamp();
            }

            if (rollout.Time.GetElapsedTime(began) > rollout.MaxWait)
            {
                throw new CommandException(
                    ExitCode.Failed, $"the cluster is not ready after {rollout.MaxWait.TotalSeconds} s (--wait): {obstacle}.");
            }

            await rollout.Pause();
        }
    }
}
