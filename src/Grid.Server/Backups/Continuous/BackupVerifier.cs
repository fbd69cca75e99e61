using System.Text;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups.Continuous;

/// <summary>Reads the stored files again in the background, and marks the corrupt ones, so that nothing relies on them.</summary>
internal sealed class BackupVerifier(IBackupStore store, ContinuousSettings settings, BackupMonitor monitor, TimeProvider time)
{
    /// <summary>The checks between two reads of the newest backup and its log, and of older files: a day and a week.</summary>
    private const int ChecksForNewest = 24;
    private const int ChecksForOlder = 7 * ChecksForNewest;

    /// <summary>Not the writer's instance, whose cache of manifests decides what is deleted.</summary>
    private readonly BackupDirectory _directory = new(store);

    /// <summary>The number of the check that last read each file.</summary>
    private readonly Dictionary<string, long> _readIn = [];

    /// <summary>Runs until it is canceled. The action is called when a file has been marked.</summary>
    public async Task RunAsync(Action onMarked, CancellationToken cancellation)
    {
        for (long check = 0; ; check++)
        {
            await monitor.TryAsync("verify the backups", () => CheckAsync(check, onMarked, cancellation), cancellation);
            await Task.Delay(settings.CheckPeriod, time, cancellation);
        }
    }

    private async Task CheckAsync(long check, Action onMarked, CancellationToken cancellation)
    {
        BackupList backups = await _directory.ReadAllAsync(cancellation);
        StoredFiles stored = await StoredFiles.ReadAsync(_directory, cancellation);
        BackupFileReader reader = new(_directory, static _ => { });
        Item[] items =
        [
            .. from backup in backups.Readable
               from file in backup.Files()
               select new Item(file.Name, backup.Number == backups.Newest!.Number, () => reader.CheckAsync(file, cancellation)),
            .. stored.Segments.Select(number => new Item(
                BackupNames.Segment(number), number >= backups.Newest?.Log?.FirstSegment, () => CheckSegmentAsync(number, cancellation))),
        ];
        foreach (string deleted in _readIn.Keys.Except(items.Select(static item => item.Name)).ToArray())
            _readIn.Remove(deleted);
        foreach (Item item in items.Where(item => !stored.Corrupt.Contains(item.Name)).OrderByDescending(static item => item.IsNewest))
        {
            if (_readIn.TryGetValue(item.Name, out long last) && check - last < (item.IsNewest ? ChecksForNewest : ChecksForOlder))
                continue;
            if (await MarkIfCorruptAsync(item, cancellation))
                onMarked();
            _readIn[item.Name] = check;
        }
    }

    private async Task<bool> MarkIfCorruptAsync(Item item, CancellationToken cancellation)
    {
        try
        {
            await item.CheckAsync();
            return false;
        }
        catch (BackupException missing) when (missing.InnerException is FileNotFoundException)
        {
            // The file may have just expired. Otherwise, every listing shows that it is missing.
            return false;
        }
        catch (BackupException corrupt) when (corrupt.InnerException is not IOException)
        {
            monitor.NoteCorrupt(corrupt.Message);
            await store.TryCreateAsync(BackupNames.CorruptPrefix + item.Name, Encoding.UTF8.GetBytes(corrupt.Message), cancellation);
            return true;
        }
    }

    private async Task CheckSegmentAsync(long number, CancellationToken cancellation)
    {
        LogSegment segment = await LogSegment.ReadAsync(_directory, number, cancellation);
        ReadOnlyMemory<byte> rest = segment.Files;
        try
        {
            foreach (LogFile file in segment.Header.Rounds.SelectMany(static round => round.Files))
            {
                using MutationFileReader reader = new(static (in _, _) => { });
                reader.Feed(rest.Span[..file.Bytes]);
                reader.Complete();
                rest = rest[file.Bytes..];
            }
        }
        catch (Exception corrupt) when (corrupt is PayloadException or MalformedException)
        {
            throw new BackupException($"{BackupNames.Segment(number)} is corrupt: {corrupt.Message.TrimEnd('.')}");
        }
    }

    private sealed record Item(string Name, bool IsNewest, Func<Task> CheckAsync);
}
