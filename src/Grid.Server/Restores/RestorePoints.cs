using Grid.Server.Backups;
using Grid.Server.Backups.Continuous;
using Grid.Server.Formatting;

namespace Grid.Server.Restores;

/// <summary>Lists what a location can restore, and selects the backup and the time that the options ask for.</summary>
internal sealed class RestorePoints(string location, BackupList backups, LogCatalog log, Action<string> note)
{
    public BackupList Backups => backups;

    public LogCatalog Log => log;

    /// <summary>Reads the catalog of a location. Later calls pass their warnings to <paramref name="note"/>.</summary>
    /// <exception cref="CommandException">The location has no backup.</exception>
    public static async Task<RestorePoints> ReadAsync(
        BackupDirectory directory, string location, CancellationToken cancellation, Action<string>? note = null)
    {
        BackupList backups = await directory.ReadAllAsync(cancellation);
        if (backups.Numbers.Count > 0)
        {
            LogCatalog log = await LogCatalog.ReadAsync(directory, backups, cancellation);
            return new RestorePoints(location, backups, log, note ?? (static _ => { }));
        }

        throw new CommandException(ExitCode.Usage, await directory.HasDataAsync(cancellation)
            ? $"{location} has no complete backup because the first backup was interrupted or is still running. Run 'grid backup' again."
            : $"{location} has no backup. Specify a location written by 'grid backup'.");
    }

    /// <summary>Returns the backup to start from, and the time up to which its log is applied, or null if it is not.</summary>
    /// <param name="number">The requested backup, or null.</param>
    /// <param name="time">The requested time, or null. Without both, the newest data is selected.</param>
    /// <exception cref="CommandException">The request cannot be met.</exception>
    public (BackupManifest Backup, DateTimeOffset? Time) Select(int? number, DateTimeOffset? time)
    {
        if (number is null && time is null)
        {
            WarnAboutNewest();
            if (log.Newest >= (backups.Newest?.Log?.From ?? backups.Newest?.Ended))
                time = log.Newest;
            if (log.IsBroken)
                throw new CommandException(ExitCode.No,
                    $"the newest data in {location} cannot be restored, and nothing was written: a part of its log is missing or corrupt. " +
                    $"To restore the data before that part, add {OptionFor(log.Intact[0])}.");
        }
        else if (time is null && log.EndOf(Find(number!.Value)) is { } end)
        {
            note($"warning: --backup alone omits the changes after that backup. For those, use --at {MomentText.Of(end)}.");
        }

        if (time is not { } at)
            return (Find(number ?? backups.Numbers[0]), null);
        BackupManifest[] starts = [.. log.StartsFor(at)];
        if (Array.Find(starts, start => number is null || start.Number == number) is { } found)
            return (found, at);
        WarnAboutFiles();
        string reason = starts.Length > 0 ? $"the log reaches it from backup {starts[0].Number}, but not from {number}" : Explain(at);
        throw new CommandException(ExitCode.No,
            $"{MomentText.Of(at)} cannot be restored from {location}, and nothing was written: {reason}. See 'grid restore --list'.");
    }

    /// <summary>Returns an epoch above all that a backup's cluster can have reached, and so above its versions and tokens.</summary>
    public long FindUnusedEpoch(BackupManifest backup, DateTimeOffset now)
    {
        long seen = Math.Max(log.MaxEpoch, backups.Readable.SelectMany(static one => one.Shards).Max(static shard => shard.Epoch));
        return EpochReservation.Estimate(seen, now - (log.EndOf(backup) ?? backup.Ended));
    }

    /// <summary>Describes the losses that the newest data may include, each with the option that selects the data before it.</summary>
    public IEnumerable<string> DescribeLosses()
    {
        foreach (BackupManifest larger in BackupPlan.LargerThanNewest(backups.Readable))
        {
            string option = log.EndOf(larger) is null ? $"--backup {larger.Number}" : "--at with a time before the loss";
            yield return $"{BackupPlan.DescribeLoss(larger, backups.Newest!)}. If the cluster lost data in between, use {option}";
        }

        foreach (string replacement in DescribeReplacements())
            yield return replacement;
    }

    /// <summary>Refuses to guess if the newest data may be that of an empty replacement cluster.</summary>
    /// <exception cref="CommandException">The location has the logs of several clusters.</exception>
    public void DemandOneCluster()
    {
        if (DescribeReplacements().FirstOrDefault() is { } replacement)
        {
            throw new CommandException(ExitCode.No,
                $"nothing was written, because --exact needs a time here: {replacement}. " +
                $"For the newest, use {OptionFor(backups.Newest!)}.");
        }
    }

    /// <summary>The entry counts do not show this loss if the data is only in the log, as it is during a cluster's first week.</summary>
    private IEnumerable<string> DescribeReplacements()
    {
        foreach ((BackupManifest newer, BackupManifest older) in backups.Readable.Zip(backups.Readable.Skip(1)))
        {
            if (older.Log is not null && older.Shards.Zip(newer.Shards).Any(static pair => pair.First.Lineage != pair.Second.Lineage))
            {
                yield return $"backup {newer.Number} is of a new cluster, or of one that lost a shard. For the data before that, use " +
                    OptionFor(older);
            }
        }
    }

    public void WarnAboutFilesAndLosses()
    {
        WarnAboutFiles();
        foreach (string loss in DescribeLosses())
            note($"warning: {loss}.");
    }

    public static string Describe(KeyspaceClear clear) => clear.IsRestore
        ? $"'{clear.Keyspace}' was replaced in a restore by {MomentText.Of(clear.Seen)}; to undo it, use --at {MomentText.Of(clear.Before)}"
        : $"'{clear.Keyspace}' was cleared by {MomentText.Of(clear.Seen)}; for its entries, use --at {MomentText.Of(clear.Before)}";

    /// <summary>Returns the option that restores a backup with all of its log.</summary>
    private string OptionFor(BackupManifest backup) =>
        log.EndOf(backup) is { } end ? $"--at {MomentText.Of(end)}" : $"--backup {backup.Number}";

    private string Explain(DateTimeOffset time)
    {
        TimeRange? earlier = log.Timeline.Ranges.FindLast(range => range.To < time);
        TimeRange? later = log.Timeline.Ranges.Find(range => range.From > time);
        return (earlier, later) switch
        {
            (null, null) => "it has no log of a continuous backup, so use --backup",
            (null, _) => $"the oldest restorable time is {MomentText.Of(later.From)}",
            (_, null) => $"the newest restorable time is {MomentText.Of(earlier.To)}",
            _ => $"the log has a gap, and the nearest restorable times are {MomentText.Of(earlier.To)} and {MomentText.Of(later.From)}",
        };
    }

    private BackupManifest Find(int number)
    {
        if (backups.Readable.FirstOrDefault(backup => backup.Number == number) is { } found)
            return found;
        string others = string.Join(", ", backups.Numbers.Where(other => other != number));
        if (!backups.Problems.TryGetValue(number, out string? problem))
            throw new CommandException(ExitCode.Usage, $"{location} has no backup {number}; available backups: {others}.");
        throw new CommandException(ExitCode.No,
            $"backup {number} in {location} cannot be restored, and nothing was written: " +
            $"{problem}.{(others.Length > 0 ? $" Other backups for --backup: {others}." : "")}");
    }

    private void WarnAboutFiles()
    {
        foreach (string problem in backups.Problems.Values.Concat(log.Problems))
            note($"warning: {problem}.");
    }

    /// <summary>Warns if the newest data, which is restored by default, may be from after a loss.</summary>
    private void WarnAboutNewest()
    {
        WarnAboutFilesAndLosses();
        if (log.Timeline.FindLastLoss() is { } last)
            note($"warning: keyspace {Describe(last)}. For all clears, see 'grid restore --list'.");
    }
}
