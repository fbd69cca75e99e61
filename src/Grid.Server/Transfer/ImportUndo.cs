using System.Collections.Concurrent;
using System.IO.Hashing;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;

namespace Grid.Server.Transfer;

/// <summary>Deletes the entries of an import that does not fit, as far as that cannot lose other data, and reports the rest.</summary>
/// <remarks>
/// A string is deleted if its keyspace was empty before the import, and if it still has the version that the import gave it. Loading a
/// collection returns no version. Recording is thread-safe.
/// </remarks>
/// <param name="grid">The cluster.</param>
/// <param name="status">Its status before the import.</param>
/// <param name="before">Its keyspaces before the import, or null if they are unknown.</param>
internal sealed class ImportUndo(IGrid grid, ClusterStatus status, KeyspacePage? before)
{
    private const int RecordBytes = 2 * sizeof(ulong);
    private const int MaxDeletesInFlight = 1024;

    /// <summary>Limits the records to 1 GiB, and to a small part of this process's memory. Later entries are only counted.</summary>
    private static readonly long MaxRecords = Math.Min(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 32, 1 << 30) / RecordBytes;

    private readonly ConcurrentDictionary<string, Writes> _keyspaces = new(StringComparer.Ordinal);
    private int _records;

    /// <summary>Returns a task that completes like the write of a string, and records it.</summary>
    public ValueTask RecordString(string keyspace, ReadOnlySpan<byte> key, ValueTask<SetResult> write) =>
        RecordAsync(WritesOf(keyspace), XxHash3.HashToUInt64(key), write);

    /// <summary>Awaits the last piece of a collection, and counts it.</summary>
    public async ValueTask RecordCollectionAsync<T>(string keyspace, ValueTask<T> write)
    {
        await write;
        WritesOf(keyspace).Add(record: null);
    }

    /// <summary>Deletes what it can after all writes have ended. Returns a sentence about each keyspace.</summary>
    public async Task<string> RunAsync()
    {
        List<string> sentences = [];
        foreach ((string keyspace, Writes writes) in _keyspaces.OrderBy(static pair => pair.Key, StringComparer.Ordinal))
        {
            string written = $"{Amounts.Count(writes.Count)} entries that it wrote to '{keyspace}'";
            if (writes.Obstacle is { } obstacle)
            {
                sentences.Add($"The {written} remain, because {obstacle}.");
                continue;
            }

            (long deleted, string? failure) = await DeleteAsync(grid.GetKeyspace(keyspace), writes.Records);
            string rest = failure is not null ? $"Deleting the others failed: {failure}"
                : "The others are collections, have changed since, or were too many to record.";
            sentences.Add(deleted == writes.Count
                ? $"The {written} were deleted again."
                : $"Of the {written}, {Amounts.Count(deleted)} were deleted again. {rest}");
        }

        return string.Join(' ', sentences);
    }

    private static async Task<(long Deleted, string? Failure)> DeleteAsync(IKeyspace keyspace, List<(ulong, ulong)> records)
    {
        records.Sort();
        List<Task<bool>> deletes = [];
        long deleted = 0;
        try
        {
            await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in keyspace.ScanAsync(new() { KeysOnly = true }))
            {
                if (records.BinarySearch((XxHash3.HashToUInt64(entry.Key.Span), entry.Version)) >= 0)
                    deletes.Add(keyspace.DeleteIfVersionAsync(entry.Key.Span, entry.Version).AsTask());
                if (deletes.Count < MaxDeletesInFlight)
                    continue;
                deleted += (await Task.WhenAll(deletes)).Count(static isDeleted => isDeleted);
                deletes.Clear();
            }

            return (deleted + (await Task.WhenAll(deletes)).Count(static isDeleted => isDeleted), null);
        }
        catch (GridException failure)
        {
            await ((Task)Task.WhenAll(deletes)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return (deleted + deletes.Count(static delete => delete is { IsCompletedSuccessfully: true, Result: true }), failure.Message);
        }
    }

    private async ValueTask RecordAsync(Writes writes, ulong keyHash, ValueTask<SetResult> write)
    {
        ulong version = (await write).Version;
        bool isRecorded = writes.Obstacle is null && Volatile.Read(ref _records) < MaxRecords;
        if (isRecorded)
            Interlocked.Increment(ref _records);
        writes.Add(isRecorded ? (keyHash, version) : null);
    }

    private Writes WritesOf(string keyspace) =>
        _keyspaces.GetOrAdd(keyspace, static (name, undo) => new Writes(undo.FindObstacle(name)), this);

    /// <summary>Returns the reason why deleting a keyspace's imported entries could lose data, or null.</summary>
    private string? FindObstacle(string keyspace)
    {
        if (status.BackingStores?.Any(store => store.Keyspace == keyspace) == true)
            return "deleting them would delete the rows of its backing store";
        if (before is not { Silent.Count: 0 } || status.Shards.Any(static shard => shard.Primary is null))
            return "it is unknown whether they have replaced other entries";
        return before.Keyspaces.Any(one => one.Name == keyspace && one.Entries > 0) ? "they may have replaced other entries" : null;
    }

    private sealed class Writes(string? obstacle)
    {
        private readonly Lock _lock = new();

        public string? Obstacle => obstacle;

        public long Count { get; private set; }

        public List<(ulong KeyHash, ulong Version)> Records { get; } = [];

        public void Add((ulong, ulong)? record)
        {
            lock (_lock)
            {
                Count++;
                if (record is { } known)
                    Records.Add(known);
            }
        }
    }
}
