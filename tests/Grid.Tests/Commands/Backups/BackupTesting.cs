using Grid.Replication.Disk;
using Grid.Server.Commands.Backups;
using Grid.Tests.Commands.Transfer;
using Xunit;

namespace Grid.Tests.Commands.Backups;

/// <summary>Backs up and restores a <see cref="MemoryCluster"/>.</summary>
internal static class BackupTesting
{
    /// <summary>Backs up one shard at a time, because the test folders are not thread-safe.</summary>
    public static Task<BackupReport> BackUpAsync(this IBackupSource cluster, IDiskFolder folder, int keep = 100, BackupSettings? settings = null) =>
        new BackupRun(
            new BackupDirectory(folder),
            cluster,
            (settings ?? new BackupSettings { Cluster = "test" }) with { Keep = keep, ShardsAtATime = 1, Attempts = 3, Pause = TimeSpan.Zero },
            TimeProvider.System).RunAsync(static _ => { }, TestContext.Current.CancellationToken);

    /// <summary>Verifies and restores a backup, and returns the restored entries.</summary>
    public static async Task<IEnumerable<string>> RestoreAsync(IDiskFolder folder, int number, RestoreSettings? settings = null) =>
        (await RestoreToTargetAsync(folder, number, settings)).Lines.Order(StringComparer.Ordinal);

    public static async Task<MemoryTarget> RestoreToTargetAsync(IDiskFolder folder, int number, RestoreSettings? settings = null)
    {
        BackupDirectory directory = new(folder);
        RestoreRun run = new(directory, directory.Read(number), settings ?? new RestoreSettings(), TimeProvider.System);
        IReadOnlyDictionary<string, long> found = await run.CheckAsync(static _ => { }, TestContext.Current.CancellationToken);
        MemoryTarget target = new() { Refused = 5 };
        await run.WriteAsync(() => target, static _ => { }, TestContext.Current.CancellationToken);
        Assert.Equal(found, run.Report.ByKeyspace);
        Assert.Equal(found.Values.Sum(), run.Report.Written);
        return target;
    }
}
