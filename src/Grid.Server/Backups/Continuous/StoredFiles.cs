namespace Grid.Server.Backups.Continuous;

/// <summary>The data files and segments that a store has, and those that a <see cref="BackupVerifier"/> has found corrupt.</summary>
internal sealed record StoredFiles(HashSet<string> Data, long[] Segments, HashSet<string> Corrupt)
{
    public static async Task<StoredFiles> ReadAsync(BackupDirectory directory, CancellationToken cancellation)
    {
        IReadOnlyList<string> marks = await directory.Store.ListAsync(BackupNames.CorruptPrefix, cancellation);
        return new StoredFiles(
            [.. await directory.Store.ListAsync(BackupNames.DataPrefix, cancellation)],
            await LogSegment.ListAsync(directory, cancellation),
            [.. marks.Select(static mark => mark[BackupNames.CorruptPrefix.Length..])]);
    }

    public bool IsCorrupt(long segment) => Corrupt.Count > 0 && Corrupt.Contains(BackupNames.Segment(segment));

    /// <summary>Returns why a backup cannot be restored, or null.</summary>
    public string? FindProblem(BackupManifest backup) => backup.Files()
        .Where(file => !Data.Contains(file.Name) || Corrupt.Contains(file.Name))
        .Select(file => $"{file.Name} of backup {backup.Number} is {(Data.Contains(file.Name) ? "corrupt" : "missing")}")
        .FirstOrDefault();
}
