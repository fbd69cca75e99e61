using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Collections;
using Grid.Server.Backups;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>The settings of a restore.</summary>
internal sealed record RestoreSettings
{
    private const long BytesOutstandingMax = 64L << 20;

    /// <summary>The keyspaces to restore, by their names in the backup. If empty, all are restored.</summary>
    public IReadOnlySet<string> Keyspaces { get; init; } = new HashSet<string>();

    /// <summary>Maps keyspace names in the backup to target names.</summary>
    public IReadOnlyDictionary<string, string> Names { get; init; } = new Dictionary<string, string>();

    public RestoreMode Mode { get; init; }

    /// <summary>Whether all keyspaces stay available.</summary>
    public bool IsOnline { get; init; }

    /// <summary>Whether the backup's routing, limits and indexes are left out.</summary>
    public bool IsEntriesOnly { get; init; }

    /// <summary>The least time to live of the entries that had not expired at the restored time, or null to keep all expiries.</summary>
    public TimeSpan? Revive { get; init; }

    /// <summary>The durability of ordinary writes, or null for the client's default.</summary>
    public Durability? Durability { get; init; }

    /// <summary>The maximum number of writes in flight.</summary>
    public int Concurrency { get; init; } = 4096;

    /// <summary>Returns the target keyspace, or null if the keyspace is not selected.</summary>
    public string? NameOf(string keyspace) =>
        Keyspaces.Count == 0 || Keyspaces.Contains(keyspace) ? Names.GetValueOrDefault(keyspace, keyspace) : null;

    /// <summary>Returns whether the operator has asked for a target keyspace by its name.</summary>
    public bool IsNamed(string target) => Keyspaces.Contains(target) || Names.Values.Contains(target);

    /// <summary>Returns the settings for one of several writers that share the limits.</summary>
    public ImportSettings Split(int writers) => new()
    {
        Keyspaces = new Dictionary<int, string>(),
        Concurrency = Math.Max(1, Concurrency / writers),
        BytesOutstandingMax = BytesOutstandingMax / writers,
    };
}

/// <summary>
/// Restores a backup into a cluster with any shard count. Reads several of the backup's shards concurrently to spread writes across the
/// cluster. Each key is written once, so a restore is safe to repeat.
/// </summary>
internal sealed class RestoreRun(RestoreData data, RestoreSettings settings, TimeProvider time)
{
    private const int ShardsAtATime = 8;

    private readonly Dictionary<string, EntrySizes> _sizes = [];
    private long _bytesRead;

    /// <summary>The bytes read per pass. Mutation files count twice because they are also scanned before the checkpoint.</summary>
    public long TotalBytes { get; } = data.Backup.Files().Sum(static file => file.Bytes * (file.Kind == BackupFileKind.Base ? 1 : 2));

    /// <summary>The totals written so far.</summary>
    public ImportReport Report { get; } = new();

    /// <summary>All keyspaces with entries in the backup, selected or not. Available after the check.</summary>
    public IReadOnlyCollection<string> Keyspaces { get; private set; } = [];

    /// <summary>The number of entries in those keyspaces. Available after the check.</summary>
    public long TotalEntries { get; private set; }

    /// <summary>The target keyspaces with a string that is too long for one write. Available after the check.</summary>
    public HashSet<string> WithSplitStrings { get; } = [];

    /// <summary>The keyspaces named in the settings that have no entries in the backup. Available after the check.</summary>
    public IEnumerable<string> Missing => settings.Keyspaces.Union(settings.Names.Keys).Except(Keyspaces);

    /// <summary>Returns the sizes of a target keyspace's entries, or null if the backup has none. Available after the check.</summary>
    /// <remarks>Several keyspaces with one target can have the same keys, so only the largest counts.</remarks>
    public EntrySizes? SizesOf(string target) => Keyspaces.Where(source => settings.NameOf(source) == target)
        .Select(source => (EntrySizes?)_sizes.GetValueOrDefault(source))
        .MaxBy(static sizes => sizes?.Bytes);

    /// <summary>Reads and verifies all files and entries as a restore does, without writing anything.</summary>
    /// <returns>The number of entries per target keyspace.</returns>
    /// <exception cref="BackupException">A file is missing or corrupt, or the files are inconsistent.</exception>
    public async Task<IReadOnlyDictionary<string, long>> CheckAsync(Action<double> progress, CancellationToken cancellation)
    {
        ImportReport found = new();
        await EachAsync(async (shard, reader, token) =>
        {
            DateTimeOffset liveAt = settings.Revive is null ? time.GetUtcNow() : data.Reached ?? shard.At;
            EntryCounter counter = new() { SizedAtUnixMs = liveAt.ToUnixTimeMilliseconds() };
            await reader.ReadAsync(shard, counter, static () => default, token);
            lock (found)
            {
                found.Add(counter.Report);
                foreach ((string keyspace, EntrySizes sizes) in counter.Sizes)
                    _sizes[keyspace] = _sizes.GetValueOrDefault(keyspace).Add(sizes);
                WithSplitStrings.UnionWith(counter.WithSplitStrings.Select(settings.NameOf).OfType<string>());
            }
        }, progress, cancellation);
        Keyspaces = found.ByKeyspace.Keys;
        TotalEntries = found.ByKeyspace.Values.Sum();
        SortedDictionary<string, long> wanted = new(StringComparer.Ordinal);
        foreach ((string keyspace, long entries) in found.ByKeyspace)
        {
            if (settings.NameOf(keyspace) is { } name)
                wanted[name] = wanted.GetValueOrDefault(name) + entries;
        }

        return wanted;
    }

    /// <summary>Passes the entries of some target keyspaces to a thread-safe handler. The backup must have been checked first.</summary>
    /// <exception cref="BackupException">A file has changed since the check.</exception>
    public Task ReadAsync(
        IReadOnlySet<string> keyspaces, IBackupHandler handler, Func<ValueTask> between,
        Action<double> progress, CancellationToken cancellation) =>
        ReadAsync(keyspaces, handler, between, Report, progress, cancellation);

    /// <summary>Passes the same entries to a handler, without adding them to <see cref="Report"/>.</summary>
    /// <exception cref="BackupException">A file has changed since the check.</exception>
    public Task InspectAsync(
        IReadOnlySet<string> keyspaces, IBackupHandler handler, Func<ValueTask> between, CancellationToken cancellation) =>
        ReadAsync(keyspaces, handler, between, new ImportReport(), static _ => { }, cancellation);

    /// <summary>Writes the entries of some target keyspaces with ordinary calls. The backup must have been checked first.</summary>
    /// <exception cref="BackupException">A file has changed since the check.</exception>
    /// <exception cref="GridException">A write failed permanently. Other writes may have succeeded.</exception>
    public Task WriteAsync(
        IReadOnlySet<string> keyspaces, Func<IImportTarget> target, Action<double> progress, CancellationToken cancellation) =>
        EachAsync((shard, reader, token) => WriteShardAsync(shard, reader, keyspaces, target(), token), progress, cancellation);

    private Task ReadAsync(
        IReadOnlySet<string> keyspaces, IBackupHandler handler, Func<ValueTask> between, ImportReport totals,
        Action<double> progress, CancellationToken cancellation) =>
        EachAsync(async (shard, reader, token) =>
        {
            RestoreFilter filter = new(handler, keyspaces, settings, data.Reached ?? shard.At, time) { OmitsClaims = true };
            await reader.ReadAsync(shard, filter, between, token);
            lock (totals)
                totals.Add(filter.Report);
        }, progress, cancellation);

    private async Task WriteShardAsync(
        ShardBackup shard, ShardBackupReader reader, IReadOnlySet<string> keyspaces, IImportTarget target, CancellationToken token)
    {
        ImportReport report = new();
        using EntryWriter writer = new(target, settings.Split(ShardsAtATime), report);
        using CancellationTokenRegistration stopping = token.Register(writer.Stop);
        RestoreFilter filter = new(new WritingHandler(writer), keyspaces, settings, data.Reached ?? shard.At, time);
        try
        {
            await reader.ReadAsync(shard, filter, writer.DrainAsync, token);
            await writer.FlushAsync();
        }
        catch
        {
            await writer.AbandonAsync();
            throw;
        }
        finally
        {
            report.Add(filter.Report with { Written = 0, Bytes = 0 });
            lock (Report)
                Report.Add(report);
        }
    }

    private Task EachAsync(Func<ShardBackup, ShardBackupReader, CancellationToken, Task> work, Action<double> progress, CancellationToken cancellation)
    {
        _bytesRead = 0;
        BackupFileReader files = new(data.Directory, bytes => progress(Interlocked.Add(ref _bytesRead, bytes)));
        ParallelOptions options = new() { MaxDegreeOfParallelism = ShardsAtATime, CancellationToken = cancellation };
        return Parallel.ForEachAsync(data.Backup.Shards, options, (shard, token) =>
            new ValueTask(work(shard, new ShardBackupReader(files, data.LogOf(shard.Shard)), token)));
    }

    private sealed class WritingHandler(EntryWriter writer) : IBackupHandler
    {
        public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
            writer.Set(keyspace, key, value, expiryUnixMs == 0 ? null : expiryUnixMs);

        public void OnPiece(string keyspace, in CollectionPiece piece) => writer.Load(keyspace, piece);
    }
}
