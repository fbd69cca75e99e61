using System.Text;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Queries;
using Grid.Formats;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Client.Stores;

/// <summary>Sends the <c>GRID.STORE</c> commands, which control a keyspace's backing store on its primaries.</summary>
internal sealed class StoreCalls(IKeyspace keyspace)
{
    private const int PreloadBatchSize = 1000;

    private static readonly Backoff Polling = Backoff.FromMilliseconds(2, 100);
    private static readonly ResultReader<long> ReadNumber = static (operation, in result) => Open(operation, result).Read().Number;

    private static readonly ResultReader<FlushState> ReadFlush = static (operation, in result) =>
    {
        RespReader reader = Open(operation, result);
        reader.Read();
        long target = reader.Read().Number;
        bool isPending = reader.Read().Number != 0;
        RespValue last = reader.Read();
        return last.Type == RespType.Integer ? new FlushState(target, isPending, null, last.Number) : new(target, isPending, TextOf(last), 0);
    };

    private static readonly ResultReader<BackingStoreStatus?> ReadStatus = static (operation, in result) =>
    {
        RespReader reader = Open(operation, result);
        return reader.Read().IsNull ? null : new BackingStoreStatus
        {
            Keyspace = operation.Keyspace,
            Mode = (BackingStoreMode)reader.Read().Number,
            MaxUnsavedEntriesPerShard = (int)reader.Read().Number,
            UnsavedEntries = reader.Read().Number,
            OldestUnsavedAge = TimeSpan.FromMilliseconds(reader.Read().Number),
            SetAsideEntries = reader.Read().Number,
            IsFailing = reader.Read().Number != 0,
            FullShards = (int)reader.Read().Number,
            LastError = TextOf(reader.Read()),
            LastErrorAt = reader.Read().Number is > 0 and var unixMs ? DateTimeOffset.FromUnixTimeMilliseconds(unixMs) : null,
            Problem = TextOf(reader.Read()),
            IsPreloading = reader.Read().Number != 0,
            PreloadedKeys = reader.Read().Number,
        };
    };

    private static readonly ResultReader<List<SetAsideEntry>> ReadEntries = static (operation, in result) =>
    {
        RespReader reader = Open(operation, result);
        List<SetAsideEntry> entries = [];
        for (long left = reader.Read().Number; left > 0; left--)
        {
            bool hasValue = reader.Read().Number > 4;
            SetAsideEntry entry = new(
                Key: new GridKey(reader.Read().Text),
                IsDelete: reader.Read().Number != 0,
                UnsavedSince: DateTimeOffset.FromUnixTimeMilliseconds(reader.Read().Number),
                Error: TextOf(reader.Read()) ?? "");
            entries.Add(hasValue ? entry with { IsConflict = reader.Read().Number != 0, Value = reader.Read().Text.ToArray() } : entry);
        }

        return entries;
    };

    private readonly KeyspaceCalls _calls = Keyspace.Of(keyspace).Calls;

    private CallSettings Settings => _calls.Settings(default) with { ReadMode = ReadMode.Linearizable };

    public async ValueTask FlushAsync(CancellationToken token)
    {
        FlushState[] shards = await PollAllAsync([.. "GRID.STORE.FLUSH"u8], token).ConfigureAwait(false);
        if (Array.Find(shards, static shard => shard.SetAsideError is not null).SetAsideError is { } first)
        {
            string message = $"The flush of keyspace '{_calls.Name}' is incomplete, because entries are set aside. "
                + $"One of them failed with: {first.TrimEnd('.')}. Correct and retry them, or discard them.";
            throw new GridCommandException(StoreErrorCodes.Rejected, message) { Keyspace = _calls.Name };
        }
    }

    /// <summary>Waits until each earlier write has had an attempt. Returns the number of blocked entries that have been stored.</summary>
    public async ValueTask<long> AttemptAsync(CancellationToken token) =>
        (await PollAllAsync([.. "GRID.STORE.ATTEMPT"u8], token).ConfigureAwait(false)).Sum(static shard => shard.Progress);

    /// <summary>Evicts keys without waiting for their locks, or all entries if there are no keys.</summary>
    public async ValueTask InvalidateAsync(IEnumerable<byte[]> keys, CancellationToken token) =>
        await AskAllAsync(EncodeInvalidation(keys), ReadNumber, token).ConfigureAwait(false);

    public async ValueTask<PreloadProgress> PreloadAsync(
        IAsyncEnumerable<byte[]> keys, IProgress<PreloadProgress>? progress, CancellationToken token)
    {
        PreloadProgress totals = default;
        await foreach (byte[][] batch in keys.Chunk(PreloadBatchSize).WithCancellation(token).ConfigureAwait(false))
        {
            int found = await LoadAsync([.. batch], token).ConfigureAwait(false);
            totals = new PreloadProgress(totals.Keys + batch.Length, totals.Found + found);
            progress?.Report(totals);
        }

        return totals;
    }

    public async ValueTask<BackingStoreStatus?> GetStatusAsync(CancellationToken token) =>
        (await AskAllAsync(Encode("GRID.STORE.STATUS"u8), ReadStatus, token).ConfigureAwait(false))
        .Aggregate(static (all, shard) => shard is null ? all : all?.Combine(shard) ?? shard);

    public async ValueTask<IReadOnlyList<SetAsideEntry>> ListSetAsideAsync(CancellationToken token)
    {
        List<SetAsideEntry>[] shards =
            await AskAllAsync(Encode("GRID.STORE.LIST"u8, [.. "VALUES"u8]), ReadEntries, token).ConfigureAwait(false);
        return [.. shards.SelectMany(static entries => entries).OrderBy(static entry => entry.UnsavedSince)];
    }

    public async ValueTask<long> RetrySetAsideAsync(CancellationToken token) =>
        (await AskAllAsync(Encode("GRID.STORE.RETRY"u8), ReadNumber, token).ConfigureAwait(false)).Sum();

    public async ValueTask<bool> EvictAsync(byte[] key, CancellationToken token) =>
        await WriteAsync(key, Encode("GRID.STORE.EVICT"u8, key), token).ConfigureAwait(false) != 0;

    /// <summary>Repeats the request for the version that the first reply names, so that a new primary continues it.</summary>
    public async ValueTask<bool> DiscardAsync(byte[] key, CancellationToken token)
    {
        long version = await WriteAsync(key, Encode("GRID.STORE.DISCARD"u8, key, 0), token).ConfigureAwait(false);
        for (int polls = 1; version != 0; polls++)
        {
            await DelayAsync(polls, token).ConfigureAwait(false);
            if (await WriteAsync(key, Encode("GRID.STORE.DISCARD"u8, key, version), token).ConfigureAwait(false) == 0)
                return true;
        }

        return false;
    }

    private static RespReader Open(PendingOperation operation, in OperationResult result) =>
        CommandErrors.Of(result.Value, operation.Keyspace) is { } error ? throw error : new RespReader(result.Value);

    private static string? TextOf(RespValue value) => value.IsNull ? null : Encoding.UTF8.GetString(value.Text);

    private static byte[] Encode(ReadOnlySpan<byte> name, byte[]? key = null, long? number = null)
    {
        using CommandBuilder command = CommandBuilder.Start(name);
        if (key is not null)
            command.Add(key);
        if (number is not null)
            command.Add(number.Value);
        return command.Written.ToArray();
    }

    private static byte[] EncodeInvalidation(IEnumerable<byte[]> keys)
    {
        using CommandBuilder command = CommandBuilder.Start("GRID.STORE.INVALIDATE"u8);
        foreach (byte[] key in keys)
            command.Add(key);
        return command.Written.ToArray();
    }

    private static bool IsUnreadable(Exception error) => error.Message.Contains(StoreErrorCodes.UnreadableRow, StringComparison.Ordinal);

    /// <summary>Loads keys, and returns how many exist. Unreadable rows do not count, and the store's status has their error.</summary>
    private async ValueTask<int> LoadAsync(ReadOnlyMemory<byte>[] keys, CancellationToken token)
    {
        CallOptions options = new() { ReadMode = ReadMode.Primary };
        try
        {
            return await Keyspace.CountAsync(_calls.Many(OperationKind.Peek, keys, Readers.IsOk, options, token)).ConfigureAwait(false);
        }
        catch (GridManyException many) when (many.Failures.All(static failure => IsUnreadable(failure.Error)))
        {
            HashSet<int> failed = [.. many.Failures.Select(static failure => failure.Index)];
            return await LoadAsync([.. keys.Where((_, index) => !failed.Contains(index))], token).ConfigureAwait(false);
        }
    }

    private async Task<FlushState[]> PollAllAsync(byte[] command, CancellationToken token)
    {
        await _calls.Dispatcher.OpenAsync(Settings.TimeoutMs, token).ConfigureAwait(false);
        return await Task.WhenAll(_calls.Dispatcher.Shards.Select(shard => PollAsync(shard, command, token))).ConfigureAwait(false);
    }

    private async Task<FlushState> PollAsync(ShardPipeline shard, byte[] command, CancellationToken token)
    {
        FlushState state = default;
        for (int polls = 1; ; polls++)
        {
            state = await _calls.ReadShard(shard, Encode(command, number: state.Target), ReadFlush, Settings, token)
                .ConfigureAwait(false);
            if (!state.IsPending)
                return state;
            await DelayAsync(polls, token).ConfigureAwait(false);
        }
    }

    private async ValueTask<T[]> AskAllAsync<T>(byte[] command, ResultReader<T> reader, CancellationToken token)
    {
        await _calls.Dispatcher.OpenAsync(Settings.TimeoutMs, token).ConfigureAwait(false);
        return await _calls.ReadAllShards(command, reader, Settings, token).ConfigureAwait(false);
    }

    private ValueTask<long> WriteAsync(byte[] key, byte[] command, CancellationToken token)
    {
        Operation operation = new() { Kind = OperationKind.WriteCommand, Value = command };
        return _calls.Command(key, operation, ReadNumber, null, default, token);
    }

    private Task DelayAsync(int polls, CancellationToken token) => Task.Delay(Polling.GetDelay(polls), _calls.Dispatcher.Clock.Time, token);

    /// <param name="Target">The version up to which the shard's writes must be stored.</param>
    /// <param name="IsPending">Whether one of those is neither stored nor set aside.</param>
    /// <param name="SetAsideError">The error of one that is set aside, or null.</param>
    /// <param name="Progress">The number of blocked entries that the shard has stored.</param>
    private readonly record struct FlushState(long Target, bool IsPending, string? SetAsideError, long Progress);
}
