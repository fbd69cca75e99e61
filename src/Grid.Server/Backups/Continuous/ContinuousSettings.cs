namespace Grid.Server.Backups.Continuous;

/// <summary>The periods and limits of a continuous backup.</summary>
/// <param name="Backup">The settings of its full backups, with a retention by age.</param>
internal sealed record ContinuousSettings(BackupSettings Backup)
{
    /// <summary>The time between reads of the logs, which is the precision of a restore.</summary>
    public TimeSpan ReadPeriod { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The time between uploads, and between reads of the metadata. Object storage charges for each request.</summary>
    public TimeSpan UploadPeriod { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The size at which a segment is uploaded sooner.</summary>
    public int SegmentBytes { get; init; } = 8 << 20;

    /// <summary>The size of the waiting segments at which reading pauses. The silos' backlogs then hold the mutations.</summary>
    public long MaxBufferedBytes { get; init; } = 256 << 20;

    /// <summary>The time between two checks of the store's contents, which also apply the retention.</summary>
    public TimeSpan CheckPeriod { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The log that a full backup must save a restore from replaying, in size and in time.</summary>
    public (long Bytes, TimeSpan Age) MinLog { get; init; } = (64 << 20, TimeSpan.FromMinutes(5));

    /// <summary>Limits the number of segments that a restore reads, and lets the retention delete those of a quiet cluster.</summary>
    private TimeSpan MaxLogAge => TimeSpan.FromDays(Math.Min(7, Backup.Retain!.Value.TotalDays));

    /// <summary>
    /// Returns whether a full backup is due. Normally that is when the log has outgrown the last one, so that the storage and the time of a
    /// restore stay proportional to the writes and to the data.
    /// </summary>
    public bool NeedsBackup(BackupManifest? last, SegmentHeader newest, DateTimeOffset now)
    {
        if (last?.Log is not { } log || log.Chain != newest.Chain)
            return true;
        bool isLarge = newest.ChainBytes - log.ChainBytes >= Math.Max(MinLog.Bytes, last.Bytes());
        return now - last.Ended >= MinLog.Age && (isLarge || now - last.Ended >= MaxLogAge);
    }
}
