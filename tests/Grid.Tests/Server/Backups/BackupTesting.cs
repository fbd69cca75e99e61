using Grid.Replication.Disk;
using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Backups.Stores;
using Grid.Server.Restores;
using Grid.Tests.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Backs up and restores a <see cref="MemoryCluster"/>.</summary>
internal static class BackupTesting
{
    /// <summary>Backs up one shard at a time, because the test folders are not thread-safe.</summary>
    public static Task<BackupReport> BackUpAsync(this IBackupSource cluster, IDiskFolder folder, int keep = 100, BackupSettings? settings = null) =>
        cluster.BackUpAsync(new FolderStore(folder), keep, settings);

    public static Task<BackupReport> BackUpAsync(
        this IBackupSource cluster, IBackupStore store, int keep = 100, BackupSettings? settings = null) =>
        new BackupRun(
            new BackupDirectory(store),
            cluster,
            (settings ?? new BackupSettings { Cluster = "test" }) with { Keep = keep, ShardsAtATime = 1, Attempts = 3, Pause = TimeSpan.Zero },
            TimeProvider.System).RunAsync(static _ => { }, TestContext.Current.CancellationToken);

    /// <summary>Verifies and restores a backup, and returns the restored entries.</summary>
    public static async Task<IEnumerable<string>> RestoreAsync(IDiskFolder folder, int number, RestoreSettings? settings = null) =>
        (await RestoreToTargetAsync(folder, number, settings)).Lines.Order(StringComparer.Ordinal);

    public static async Task<MemoryTarget> RestoreToTargetAsync(IDiskFolder folder, int number, RestoreSettings? settings = null)
    {
        BackupDirectory directory = new(new FolderStore(folder));
        using RestoreData data = new(directory, await directory.ReadAsync(number, TestContext.Current.CancellationToken));
        return await RestoreToTargetAsync(data, settings, refused: 5);
    }

    public static Task<IReadOnlyList<int>> NumbersAsync(IDiskFolder folder) =>
        new BackupDirectory(new FolderStore(folder)).NumbersAsync(TestContext.Current.CancellationToken);

    public static async Task<LogCatalog> CatalogAsync(IBackupStore store)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        BackupDirectory directory = new(store);
        return await LogCatalog.ReadAsync(directory, await directory.ReadAllAsync(token), token);
    }

    /// <summary>Restores what <c>--backup</c> and <c>--at</c> select.</summary>
    public static async Task<string[]> RestoreAsync(IBackupStore store, int? number, DateTimeOffset? time, Action<RestoreData>? loaded = null)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        BackupDirectory directory = new(store);
        (BackupManifest backup, time) = (await RestorePoints.ReadAsync(directory, "store", token)).Select(number, time);
        using RestoreData data = new(directory, backup);
        await data.LoadAsync(time, static _ => { }, token);
        loaded?.Invoke(data);
        return [.. (await RestoreToTargetAsync(data, settings: null, refused: 0)).Lines.Order(StringComparer.Ordinal)];
    }

    private static async Task<MemoryTarget> RestoreToTargetAsync(RestoreData data, RestoreSettings? settings, int refused)
    {
        RestoreRun run = new(data, settings ?? new RestoreSettings(), TimeProvider.System);
        IReadOnlyDictionary<string, long> found = await run.CheckAsync(static _ => { }, TestContext.Current.CancellationToken);
        MemoryTarget target = new() { Refused = refused };
        await run.WriteAsync(found.Keys.ToHashSet(), () => target, static _ => { }, TestContext.Current.CancellationToken);
        Assert.Equal(found, run.Report.ByKeyspace);
        Assert.Equal(found.Values.Sum(), run.Report.Written);
        return target;
    }
}
