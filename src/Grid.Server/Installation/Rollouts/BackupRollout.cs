using Grid.Server.Backups.Continuous;
using Grid.Server.Installation.Hosts;

namespace Grid.Server.Installation.Rollouts;

/// <summary>Starts or restarts the backup service of a running cluster, if it has one.</summary>
internal static class BackupRollout
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(90);
    private static readonly string[] SuccessNotes = [ContinuousBackup.RecordingNote, ContinuousBackup.StandbyNote];

    /// <summary>Adds the service, or changes its location or port. Null keeps the current value.</summary>
    public static Task ChangeAsync(Rollout rollout, string? url, int? port)
    {
        ClusterDirectory cluster = rollout.Cluster;
        PlannedBackup? current = cluster.Manifest.Backup;
        int metricsPort = port ?? current?.MetricsPort ?? BackupService.DefaultMetricsPort;
        string location = url ?? current?.Location
            ?? throw new CommandException(ExitCode.Usage, "the cluster has no backup service yet. Specify the backup's URL.");
        bool hasUsers = url is not null || current is { Users: true };
        PlannedBackup settings = BackupService.Validate(location, metricsPort, cluster.Runner) with { Users = hasUsers };
        rollout.Cluster = BackupService.AddTo(cluster, settings);
        rollout.Cluster.Save();
        return RunAsync(rollout);
    }

    /// <summary>The service needs the gateway of a new silo, but its host may be the lost one that this silo replaces.</summary>
    public static async Task RunAfterAdditionAsync(Rollout rollout)
    {
        string? host = rollout.Cluster.Manifest.Backup?.Host;
        if (host is null || RolloutHealth.Find(await rollout.Control.GetStatusAsync(), host) is not null)
            await RunAsync(rollout);
    }

    public static async Task RunAsync(Rollout rollout)
    {
        if (rollout.Cluster.Manifest.Backup is not { } backup)
            return;
        BackupService.CreateMountedDirectory(rollout.Cluster);
        await rollout.Control.GrantAsync(BackupService.Name, backup.Users ? "*=export,administer" : "*=export");
        Func<Task<ServiceLog>> readLog = await rollout.HostOf(rollout.Cluster.BackupSilo).RestartBackupAsync(backup);

        // The process retries every failure, so only its log shows whether the location and the credentials work.
        long began = rollout.Time.GetTimestamp();
        while (true)
        {
            await rollout.Pause();
            ServiceLog log = await readLog();
            if (SuccessNotes.Any(log.Text.Contains))
                break;
            if (log.HasExited || rollout.Time.GetElapsedTime(began) > StartTimeout)
            {
                string credentials = rollout.Cluster.PathOf(BackupService.Name, BackupService.EnvironmentFile);
                throw new CommandException(ExitCode.Failed,
                    $"the backup has stored nothing since it started. Check its location and {credentials}. Its log:\n{log.Tail}");
            }
        }

        rollout.Report($"Started the backup to {backup.Location}. Check it with 'grid restore --list'.");
    }
}
