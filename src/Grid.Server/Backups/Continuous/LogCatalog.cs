namespace Grid.Server.Backups.Continuous;

/// <summary>The times that a store can restore, from the names of its segments and a few of their headers.</summary>
internal sealed class LogCatalog
{
    /// <summary>The backups that a log continues, newest first, each with the times that it can restore.</summary>
    private readonly List<(BackupManifest Backup, TimeRange[] Ranges)> _starts = [];

    /// <summary>The highest segment that is missing or corrupt, or 0.</summary>
    private long _lastUnusable;

    /// <summary>The restorable times, and the clears that a restore can undo.</summary>
    public Timeline Timeline { get; private set; } = Timeline.Empty;

    /// <summary>The backups of which no file is missing or known to be corrupt, newest first.</summary>
    public BackupManifest[] Intact { get; private set; } = [];

    /// <summary>Descriptions of the files that were found to be missing or corrupt.</summary>
    public List<string> Problems { get; } = [];

    /// <summary>The end of the newest log, or null if no time is restorable.</summary>
    public DateTimeOffset? Newest => _starts is [var start, ..] ? start.Ranges[^1].To : null;

    /// <summary>Whether missing or corrupt segments keep a restore from reaching changes after <see cref="Newest"/>.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>The highest epoch at the end of any chain.</summary>
    public long MaxEpoch { get; private set; }

    public static async Task<LogCatalog> ReadAsync(BackupDirectory directory, BackupList backups, CancellationToken cancellation)
    {
        LogCatalog catalog = new();
        List<KeyspaceClear> clears = [];
        StoredFiles files = await StoredFiles.ReadAsync(directory, cancellation);
        catalog.Problems.AddRange(backups.Readable.Select(files.FindProblem).OfType<string>());
        catalog.Intact = [.. backups.Readable.Where(backup => files.FindProblem(backup) is null)];
        List<Series> found = await catalog.FindSeriesAsync(directory, files, cancellation);
        foreach (Series series in found)
        {
            Timeline covered = Timeline.Of(series.Ranges, series.Clears);
            clears.AddRange(covered.Clears);
            foreach (BackupManifest backup in catalog.Intact.Where(series.Continues))
            {
                TimeRange after = new(backup.Log!.From, DateTimeOffset.MaxValue);
                if (covered.Ranges.Select(after.Intersect).OfType<TimeRange>().ToArray() is { Length: > 0 } ranges)
                    catalog._starts.Add((backup, ranges));
            }
        }

        catalog.Timeline = Timeline.Of(
            catalog._starts.SelectMany(static start => start.Ranges), clears.Where(clear => catalog.StartsFor(clear.Before).Any()));
        catalog.IsBroken = catalog.Intact is [{ Log: { } log } newest, ..]
            && (catalog._lastUnusable >= log.FirstSegment || catalog.EndOf(newest) is null);
        return catalog;
    }

    /// <summary>Returns the last time that the log reaches from a backup, or null if it does not continue the backup.</summary>
    public DateTimeOffset? EndOf(BackupManifest backup) => _starts.Find(start => start.Backup.Number == backup.Number).Ranges?[^1].To;

    /// <summary>Returns the backups from which the log reaches a time, newest first.</summary>
    public IEnumerable<BackupManifest> StartsFor(DateTimeOffset time) =>
        _starts.Where(start => Array.Exists(start.Ranges, range => range.Contains(time))).Select(static start => start.Backup);

    /// <summary>Walks back from the newest segment, and skips those that a later header describes.</summary>
    private async Task<List<Series>> FindSeriesAsync(BackupDirectory directory, StoredFiles files, CancellationToken cancellation)
    {
        List<Series> found = [];
        Series? current = null;
        long describedFrom = long.MaxValue;
        foreach (long number in files.Segments.OrderDescending())
        {
            if (current is not null && current.First != number + 1)
            {
                AddProblem(number + 1, $"{BackupNames.Segment(number + 1)} is missing");
                current = null;
            }

            try
            {
                if (files.IsCorrupt(number))
                    throw new BackupException($"{BackupNames.Segment(number)} is corrupt");
                if (current is null || number < describedFrom)
                {
                    SegmentHeader header = await LogSegment.ReadHeaderAsync(directory, number, cancellation);
                    if (current?.Chain != header.Chain)
                        found.Add(current = new Series(header.Chain, number));
                    current.Ranges.AddRange(header.Timeline.Ranges);
                    current.Clears.AddRange(header.Timeline.Clears);
                    describedFrom = header.TimelineFrom;
                    MaxEpoch = Math.Max(MaxEpoch, header.Cursors.Max(static cursor => cursor?.Epoch) ?? 0);
                }

                current.First = number;
            }
            catch (BackupException unusable)
            {
                AddProblem(number, unusable.Message);
                current = null;
            }
        }

        return found;
    }

    private void AddProblem(long segment, string problem)
    {
        Problems.Add(problem);
        _lastUnusable = Math.Max(_lastUnusable, segment);
    }

    /// <summary>Consecutive stored segments of one chain.</summary>
    private sealed class Series(Guid chain, long last)
    {
        public Guid Chain => chain;

        public long First { get; set; }

        public List<TimeRange> Ranges { get; } = [];

        public List<KeyspaceClear> Clears { get; } = [];

        public bool Continues(BackupManifest backup) =>
            backup.Log is { } log && log.Chain == chain && log.FirstSegment >= First && log.FirstSegment <= last;
    }
}
