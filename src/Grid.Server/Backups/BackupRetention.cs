namespace Grid.Server.Backups;

/// <summary>The backups that remain after a retention pass.</summary>
/// <param name="Backups">All of them.</param>
/// <param name="Protected">Those from before the data shrank sharply, newest first.</param>
internal sealed record RetainedBackups(BackupList Backups, IReadOnlyList<BackupManifest> Protected);

/// <summary>Deletes the backups that <see cref="BackupPlan"/> finds outdated, unless they have data that the others have lost.</summary>
internal sealed class BackupRetention(BackupDirectory directory, BackupSettings settings, TimeProvider time)
{
    public async Task<RetainedBackups> ApplyAsync(CancellationToken cancellation)
    {
        BackupList all = await directory.ReadAllAsync(cancellation);
        HashSet<int> outdated = [.. BackupPlan.Outdated(all, settings, time.GetUtcNow())];
        if (settings.AcceptShrink)
            return new RetainedBackups(await directory.DeleteAsync(outdated, cancellation), []);

        List<BackupManifest> candidates = [];
        foreach (BackupManifest backup in all.Readable.Where(one => outdated.Contains(one.Number)))
            candidates.Add(await WithCountsAsync(backup, cancellation));
        IReadOnlyList<BackupManifest> spared = BackupPlan.Protected(all.Readable.Where(one => !outdated.Contains(one.Number)), candidates);
        BackupList left = await directory.DeleteAsync(outdated.Except(spared.Select(static one => one.Number)), cancellation);
        IEnumerable<BackupManifest> reported = spared.UnionBy(BackupPlan.LargerThanNewest(left.Readable), static one => one.Number);
        return new RetainedBackups(left, [.. reported.OrderByDescending(static one => one.Number)]);
    }

    /// <summary>Counts the keyspaces' entries in a backup from before version 0.5.0, which may have the last copy of one.</summary>
    private async Task<BackupManifest> WithCountsAsync(BackupManifest backup, CancellationToken cancellation)
    {
        ShardBackupReader reader = new(new BackupFileReader(directory, static _ => { }));
        List<ShardBackup> shards = [];
        foreach (ShardBackup shard in backup.Shards)
        {
            try
            {
                shards.Add(shard.LastingEntries is null ? await reader.CountAsync(shard, cancellation) : shard);
            }
            catch (BackupException)
            {
                // A corrupt shard has nothing to protect.
                shards.Add(shard);
            }
        }

        return backup with { Shards = shards };
    }
}
