using Grid.Server.Backups.Continuous;
using Grid.Server.Installation.Hosts;

namespace Grid.Server.Installation.Rollouts;

/// <summary>Starts or restarts the backup service of a running cluster, if it has one.</summary>
internal static class BackupRollout
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(90);
    private static readonly string[] SuccessNotes = [ContinuousBackup.RecordingNote, ContinuousBackup.StandbyNote];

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
