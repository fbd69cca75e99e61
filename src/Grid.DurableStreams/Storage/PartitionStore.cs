using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>The keys of one partition, which share a hash tag, and the atomic steps on them. Thread-safe.</summary>
/// <remarks>Every append also adds to the counters, so the backlog is known even while the partition has no owner.</remarks>
internal sealed class PartitionStore
{
    /// <summary>This many entries of the maximum size fit in one reply.</summary>
    public const int PageEntries = 60;

    private const string BytesField = "bytes";
    private const string EventsField = "events";
    private const string DeliveredField = "delivered";
    private const string ReadsField = "reads";
    private const string FullField = "full";
    private const string ClaimField = "claim";
    private const string QuotaField = "quota";

    private readonly IKeyspace<string, byte[]> _values;
    private readonly GridStream<byte[]> _log;
    private readonly GridHash<string, long> _counters;
    private readonly string _fullKey;
    private readonly string _checkpointKey;

    public PartitionStore(IKeyspace keyspace, IKeyspace<string, byte[]> values, string provider, int index)
    {
        string tag = FormattableString.Invariant($"{{{provider}/{index}}}");
        Index = index;
        _values = values;
        _log = keyspace.GetStream<byte[]>($"{tag}:log");
        _counters = keyspace.GetHash<string, long>($"{tag}:counters");
        _fullKey = $"{tag}:full";
        _checkpointKey = $"{tag}:checkpoint";
        Subscriptions = new SubscriptionStore(keyspace, tag, this);
        TrimMarks = new TrimMarks(keyspace, tag, this);
        LastRewind = new LastRewind(keyspace, tag, this);
        Owner = new ClaimKey(values, $"{tag}:owner", _log);
    }

    public int Index { get; }

    public SubscriptionStore Subscriptions { get; }

    public TrimMarks TrimMarks { get; }

    public LastRewind LastRewind { get; }

    public ClaimKey Owner { get; }

    public GridBatch StartDrainingBatch() => DrainingBatch.Start(_log);

    /// <summary>Adds appends to a batch.</summary>
    /// <returns>The ID of the last entry.</returns>
    public GridBatchValue<StreamEntryId> Append(GridBatch batch, params ReadOnlySpan<EncodedEntry> entries)
    {
        GridBatchValue<StreamEntryId>? last = null;
        long bytes = 0;
        long events = 0;
        foreach (EncodedEntry entry in entries)
        {
            last = batch.Add(_log, log => log.AppendAsync(entry.Bytes));
            bytes += entry.Bytes.Length;
            events += entry.Events;
        }

        Count(batch, bytes, events);
        return last!;
    }

    public void Append(IGridTransaction transaction, EncodedEntry entry)
    {
        transaction.Add(_log, log => log.AppendAsync(entry.Bytes));
        transaction.Add(_counters, counters => counters.IncrementAsync(BytesField, entry.Bytes.Length));
        transaction.Add(_counters, counters => counters.IncrementAsync(EventsField, entry.Events));
    }

    /// <summary>Appends entries.</summary>
    /// <returns>The unread bytes, including the entries, and the digest of the full streams.</returns>
    public async Task<(long UnreadBytes, long FullDigest)> AppendAsync(EncodedEntry[] entries)
    {
        GridBatch batch = new();
        Append(batch, entries);
        GridBatchValue<GridValue<long>[]> counters = batch.Add(_counters, ReadCounters);
        await batch.ExecuteAsync().ConfigureAwait(false);
        Counters after = new(counters.Value);
        return (after.UnreadBytes, after.FullDigest);
    }

    /// <summary>Makes the IDs of later entries start in the next millisecond, unless they already do.</summary>
    public async Task SkipMillisecondAsync(StreamEntryId last, StreamId anyStream, CancellationToken token)
    {
        EncodedEntry empty = new LogEntry(LogEntryKind.Events, anyStream).Encode();
        GridBatch batch = new();
        batch.Add(_log, log => log.AppendAsync(empty.Bytes, new StreamAppendOptions { Id = new StreamEntryId(last.Milliseconds + 1, 0) }));
        Count(batch, empty.Bytes.Length, 0);
        try
        {
            await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        }
        catch (GridCommandException)
        {
            // The log already has a later ID.
        }
    }

    /// <param name="known">The full streams of an earlier reading, which are reused if they are current.</param>
    public async Task<PartitionLoad> ReadLoadAsync(FullStreams known)
    {
        Task<(string? Silo, ulong Claim)> reading = Owner.ReadAsync(default);
        Task<GridValue<long>[]> counting = ReadCounters(_counters).AsTask();
        await Task.WhenAll(reading, counting).ConfigureAwait(false);
        Counters counters = new(await counting.ConfigureAwait(false));
        (string? owner, ulong claim) = await reading.ConfigureAwait(false);

        // A previous owner's set can be outdated, and the current owner replaces it only with its first checkpoint.
        if (counters.FullDigest == 0 || (owner is not null && claim != counters.Claim))
            return new PartitionLoad(counters.UnreadBytes, FullStreams.None);
        if (counters.FullDigest == known.Digest)
            return new PartitionLoad(counters.UnreadBytes, known);
        GridValue<byte[]> stored = await _values.GetAsync(_fullKey).ConfigureAwait(false);
        return new PartitionLoad(counters.UnreadBytes, stored.TryGet(out byte[]? bytes) ? FullStreams.Decode(bytes) : FullStreams.None);
    }

    /// <summary>Waits for entries, and returns a page of them that has the given durability.</summary>
    /// <remarks>
    /// A read also returns entries that are not on disk yet. After a power failure, their producer would append them again, or their
    /// transaction would be undone. A persisted write in the same batch waits until everything that the batch has read is on disk.
    /// </remarks>
    public async Task<GridStreamEntry<byte[]>[]> WaitAndReadAsync(StreamEntryId after, Durability durability, CancellationToken token)
    {
        if (durability != Durability.Persisted)
            return await _log.WaitAndReadAsync(after, Timeout.InfiniteTimeSpan, PageEntries, default, token).ConfigureAwait(false);
        await _log.WaitAndReadAsync(after, Timeout.InfiniteTimeSpan, count: 1, default, token).ConfigureAwait(false);
        GridBatch batch = DrainingBatch.Start(_log);
        GridBatchValue<GridStreamEntry<byte[]>[]> page = batch.Add(_log, log => log.ReadAsync(after, PageEntries));
        batch.Add(_counters, static counters => counters.IncrementAsync(ReadsField));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return page.Value;
    }

    public ValueTask<GridStreamEntry<byte[]>[]> ReadPageAsync(StreamEntryId first, StreamEntryId last, int count, CancellationToken token) =>
        _log.RangeAsync(first, last, count, descending: false, default, token);

    /// <summary>Reads the entries of one call by their IDs. An entry that has been removed is null.</summary>
    public async Task<LogEntry?[]> ReadEntriesAsync(StreamEntryId[] ids, CancellationToken token)
    {
        GridBatch batch = new();
        GridBatchValue<GridStreamEntry<byte[]>[]>[] found = [.. ids.Select(id => batch.Add(_log, log => log.RangeAsync(id, id)))];
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return [.. found.Select(entries => entries.Value is [var entry] ? Decode(entry) : null)];
    }

    /// <summary>Returns the ID of the oldest retained entry, or null if the log is empty.</summary>
    public async Task<StreamEntryId?> ReadFirstIdAsync(CancellationToken token) =>
        await _log.RangeAsync(count: 1, cancellationToken: token).ConfigureAwait(false) is [var first] ? first.Id : null;

    public async Task<StreamEntryId> ReadLastIdAsync(CancellationToken token = default) =>
        (await _log.GetInfoAsync(default, token).ConfigureAwait(false)).LastId;

    /// <exception cref="InvalidDataException">The entry is corrupt, or has a newer format.</exception>
    public LogEntry Decode(GridStreamEntry<byte[]> entry)
    {
        try
        {
            return LogEntry.Decode(entry.Value);
        }
        catch (Exception error) when (error is InvalidDataException or GridSerializationException)
        {
            throw new InvalidDataException(
                $"Entry {entry.Id} of '{_log.Key}' in keyspace '{_log.KeyspaceName}' cannot be read, and blocks its partition. " +
                $"Upgrade this silo, or remove the entry. {error.Message}",
                error);
        }
    }

    public async Task<Checkpoint> ReadCheckpointAsync(CancellationToken token) =>
        Checkpoint.Decode(await _values.GetAsync(_checkpointKey, default, token).ConfigureAwait(false));

    /// <summary>Stores a checkpoint and trims the log.</summary>
    /// <param name="claim">The owner's claim.</param>
    /// <param name="write">The checkpoint and the entries to remove.</param>
    /// <param name="release">Whether to give up the claim.</param>
    /// <param name="token">Cancels the call.</param>
    /// <returns>False if the claim has been replaced.</returns>
    public async Task<bool> TrySaveAsync(ulong claim, CheckpointWrite write, bool release, CancellationToken token)
    {
        GridBatch batch = Owner.StartBatch(claim);
        if (write.Trim is { } trim)
        {
            batch.Add(_log, log => log.TrimBeforeAsync(trim.Before));
            batch.Add(_log, log => log.RemoveManyAsync(trim.Entries));
            await TrimMarks.RaiseAsync(batch, trim.Ends, token).ConfigureAwait(false);
        }

        batch.Set(_values, _checkpointKey, write.Encoded);
        batch.Set(_values, _fullKey, write.Full.Encode());
        batch.Add(_counters, counters => counters.SetManyAsync(
            [new(DeliveredField, write.Checkpoint.CoveredBytes), new(FullField, write.Full.Digest), new(ClaimField, (long)claim)]));
        batch.Add(_counters, counters => counters.SetAsync(QuotaField, write.Quota.StreamBytes));
        if (release)
            Owner.Release(batch);
        return (await batch.ExecuteAsync(default, token).ConfigureAwait(false)).Applied;
    }

    /// <summary>
    /// Makes the counters agree with the owner's totals if it has read the whole log. They differ if the log has lost entries that were
    /// counted by only one side, which would otherwise show as lag for ever.
    /// </summary>
    public async Task RepairCountersAsync(ulong claim, LogMark read, CancellationToken token)
    {
        GridBatch check = new();
        GridBatchValue<GridValue<long>[]> values = check.Add(_counters, ReadCounters);
        GridBatchValue<GridStreamEntry<byte[]>[]> unread = check.Add(_log, log => log.ReadAsync(read.Entry, 1));
        await check.ExecuteAsync(default, token).ConfigureAwait(false);
        Counters counters = new(values.Value);
        if (unread.Value.Length > 0 || (counters.Bytes == read.Bytes && counters.Events == read.Events))
            return;
        GridBatch repair = Owner.StartBatch(claim);
        Count(repair, read.Bytes - counters.Bytes, read.Events - counters.Events);
        await repair.ExecuteAsync(default, token).ConfigureAwait(false);
    }

    /// <summary>Returns the status as of the last checkpoint, without dead letters.</summary>
    public async Task<DurableStreamStatus> GetStatusAsync(DateTimeOffset now, CancellationToken token)
    {
        GridBatch batch = new();
        GridBatchValue<GridValue<long>[]> values = batch.Add(_counters, ReadCounters);
        GridBatchValue<GridValue<byte[]>> stored = batch.Get(_values, _checkpointKey);
        GridBatchValue<long> setAside = batch.Add(Subscriptions.SetAside, static all => all.CountAsync());
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        Counters counters = new(values.Value);
        var checkpoint = Checkpoint.Decode(stored.Value);
        long unread = Math.Max(0, counters.Events - checkpoint.Read.Events);
        long nowMs = now.ToUnixTimeMilliseconds();
        long oldestMs = nowMs;
        if (checkpoint.OldestPendingMs > 0)
            oldestMs = checkpoint.OldestPendingMs;
        else if (unread > 0 && await _log.ReadAsync(checkpoint.Read.Entry, 1, default, token).ConfigureAwait(false) is [var first])
            oldestMs = (long)first.Id.Milliseconds;
        TimeSpan age = TimeSpan.FromMilliseconds(Math.Max(0, nowMs - oldestMs));
        long[] backlogs = [.. checkpoint.DetailedCursors
            .DistinctBy(static cursor => cursor.Stored.Subscription.Stream)
            .Select(static cursor => cursor.Details.StreamBytes)];
        long largest = backlogs.DefaultIfEmpty().Max();
        return new DurableStreamStatus(unread + checkpoint.PendingEvents, age, DeadLetters: 0, counters.UnreadBytes + largest)
        {
            QuotaUsage = counters.Quota.GetUsage(counters.UnreadBytes, backlogs),
            AbandonedSubscriptions = checkpoint.DetailedCursors.Count(static one =>
                one.Details.Failures.Error == FailureHistory.NoObserver),
            SetAsideSubscriptions = setAside.Value,
        };
    }

    private static ValueTask<GridValue<long>[]> ReadCounters(GridHash<string, long> counters) =>
        counters.GetManyAsync([BytesField, EventsField, DeliveredField, FullField, ClaimField, QuotaField]);

    private void Count(GridBatch batch, long bytes, long events)
    {
        batch.Add(_counters, counters => counters.IncrementAsync(BytesField, bytes));
        batch.Add(_counters, counters => counters.IncrementAsync(EventsField, events));
    }

    private readonly struct Counters(GridValue<long>[] values)
    {
        public long Bytes => values[0].OrElse(0);

        public long Events => values[1].OrElse(0);

        public long FullDigest => values[3].OrElse(0);

        public ulong Claim => (ulong)values[4].OrElse(0);

        public BacklogQuota Quota => new(values[5].OrElse(0));

        public long UnreadBytes => Math.Max(0, Bytes - values[2].OrElse(0));
    }
}
