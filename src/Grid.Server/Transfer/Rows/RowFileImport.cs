namespace Grid.Server.Transfer.Rows;

/// <summary>Validates a file of rows and writes it, and explains a failure of either step.</summary>
internal static class RowFileImport
{
    /// <summary>Validates a file, and then calls <paramref name="write"/>, which reports its own failures.</summary>
    /// <exception cref="CommandException">The file cannot be imported.</exception>
    public static async Task ExamineAsync(
        string path, Func<Stream> openStandardInput, FileFormat format, RowSettings settings, IReporter reporter,
        Func<RowFile, RowImport, Task> write, CancellationToken cancellation)
    {
        bool isExamined = false;
        try
        {
            using RowFile input = await RowFile.OpenAsync(path, openStandardInput, cancellation);
            using RowImport run = new(input.Content, format, settings);
            await reporter.ProgressAsync($"check {input.Title}", input.Content.Length, bytes: true, progress =>
            {
                run.Examine(progress, cancellation);
                return Task.FromResult(true);
            });
            run.Notes.ForEach(reporter.Note);
            isExamined = true;
            await write(input, run);
        }
        catch (Exception failure) when (!isExamined && failure is RowException or IOException or UnauthorizedAccessException)
        {
            string message = $"{RowFile.TitleOf(path)} cannot be imported, and nothing was written: {failure.Message}";
            throw new CommandException(ExitCode.Failed, message, failure);
        }
    }

    /// <summary>Writes the validated rows, and returns the duration.</summary>
    /// <exception cref="CommandException">The import stopped.</exception>
    public static async Task<TimeSpan> WriteAsync(
        FileImport import, RowFile input, RowImport run, string keyspace, CancellationToken cancellation)
    {
        if (import.Settings.Guard is { } guard && guard.ShouldMeasure(input.Content.Length))
        {
            IEnumerable<Row> live = run.Rows.Where(static row => !(row.Expiry <= DateTimeOffset.UtcNow));
            await guard.ExpectRoomAsync(live.Sum(static row => (long)row.Key.Length + row.Value.Length), [keyspace]);
        }

        using DryRunTarget nowhere = new();
        using EntryWriter writer = new(import.CreateTarget() ?? nowhere, import.Settings, run.Report);
        return await import.WriteAsync(input.Title, input.Content.Length, run.Report, async progress =>
        {
            input.ExpectUnchanged();
            await run.WriteAsync(writer, keyspace, progress, cancellation);
            input.ExpectUnchanged();
        });
    }
}
