using System.Diagnostics;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Commands;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Finds the entries that violate a new unique index, by merging the values of all shards in order.</summary>
/// <remarks>
/// Every write is already checked, so no duplicate appears during the search, and one that remains keeps its place in the order. Not
/// thread-safe.
/// </remarks>
/// <param name="calls">The keyspace.</param>
/// <param name="index">The index's name.</param>
/// <param name="id">The index's <see cref="Uniqueness.Id"/>.</param>
/// <param name="throwIfDropped">Is called while a shard lacks the index.</param>
internal sealed class DuplicateSearch(KeyspaceCalls calls, string index, long id, Func<ValueTask> throwIfDropped)
{
    private const int MaxValues = 100;
    private const int MaxKeysPerValue = 100;

    /// <summary>The number of values, and of keys for each, that a message shows.</summary>
    private const int MaxShown = 5;

    private static readonly ResultReader<Page?> ReadPage = static (operation, in result) =>
    {
        if (CommandErrors.Of(result.Value, operation.Keyspace) is { } error)
            throw error;
        RespReader reader = new(result.Value);
        if (reader.Read().IsNull)
            return null;
        Page page = new(reader.Read().Text.ToArray(), new Queue<Row>());
        while (!reader.Rest.IsEmpty)
            page.Rows.Enqueue(new Row(reader.Read().Text.ToArray(), reader.Read().Text.ToArray()));
        return page;
    };

    private readonly CallSettings _settings = calls.Settings(new CallOptions { ReadMode = ReadMode.Linearizable });

    /// <summary>The shards that have more rows, by the value of the next one.</summary>
    private readonly PriorityQueue<(ShardPipeline Shard, Page Page), byte[]> _shards = new(ByteOrder.Instance);
    private readonly List<IReadOnlyList<byte[]>> _duplicates = [];
    private byte[]? _unreadable;

    /// <summary>Returns the exception that describes the violations, or null if there are none.</summary>
    public async ValueTask<GridException?> RunAsync(CancellationToken token)
    {
        foreach (ShardPipeline shard in calls.Dispatcher.Shards)
            await EnqueueAsync(shard, await ReadAsync(shard, position: [], token).ConfigureAwait(false), token).ConfigureAwait(false);
        while (_unreadable is null && _duplicates.Count < MaxValues && _shards.TryPeek(out _, out byte[]? value))
        {
            List<ShardPipeline> holders = await TakeAsync(value, token).ConfigureAwait(false);
            if (holders.Count > 1 && await ReadKeysAsync(value, holders, token).ConfigureAwait(false) is { Count: > 1 } keys)
                _duplicates.Add(keys);
        }

        return _unreadable is not null ? Unreadable(_unreadable) : _duplicates.Count > 0 ? Duplicates() : null;
    }

    /// <summary>Passes the rows of the lowest value, and returns the shard of each.</summary>
    private async ValueTask<List<ShardPipeline>> TakeAsync(byte[] value, CancellationToken token)
    {
        List<ShardPipeline> holders = [];
        while (_shards.TryPeek(out (ShardPipeline Shard, Page Page) first, out byte[]? next) && next.AsSpan().SequenceEqual(value))
        {
            _shards.Dequeue();
            first.Page.Rows.Dequeue();
            if (holders.Count < MaxKeysPerValue)
                holders.Add(first.Shard);
            await EnqueueAsync(first.Shard, first.Page, token).ConfigureAwait(false);
        }

        return holders;
    }

    private async ValueTask EnqueueAsync(ShardPipeline shard, Page page, CancellationToken token)
    {
        while (page.Rows.Count == 0 && page.Next.Length > 0)
            page = await ReadAsync(shard, page.Next, token).ConfigureAwait(false);
        if (!page.Rows.TryPeek(out Row row))
            return;
        if (row.Value.Length == 0)
            _unreadable = row.Key;
        else
            _shards.Enqueue((shard, page), row.Value);
    }

    /// <summary>
    /// Reads a value's keys again. The pages are from different moments, so the value may only have moved to another entry.
    /// </summary>
    private async ValueTask<List<byte[]>> ReadKeysAsync(byte[] value, List<ShardPipeline> holders, CancellationToken token)
    {
        List<byte[]> keys = [];
        foreach (ShardPipeline shard in holders.Distinct())
        {
            byte[] position = value;
            do
            {
                Page page = await ReadAsync(shard, position, token).ConfigureAwait(false);
                keys.AddRange(page.Rows.Where(row => row.Value.AsSpan().SequenceEqual(value)).Select(static row => row.Key));
                position = page.Next;
            }
            while (position.AsSpan().StartsWith(value) && keys.Count < MaxKeysPerValue);
        }

        return [.. keys.Order(ByteOrder.Instance).Take(MaxKeysPerValue)];
    }

    /// <summary>Reads a page. A shard lacks the index for a while after a restart, or after its first entry in the keyspace.</summary>
    private async ValueTask<Page> ReadAsync(ShardPipeline shard, byte[] position, CancellationToken token)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            if (await Send().ConfigureAwait(false) is { } page)
                return page;
            await throwIfDropped().ConfigureAwait(false);
            if (Stopwatch.GetElapsedTime(began) > KeyspaceIndexes.StallTimeout)
            {
                throw new GridTimeoutException(
                    $"The unique index '{index}' of keyspace '{calls.Name}' is not ready, because a shard has not built it. " +
                    "Check that the silos have free memory, and create the index again.")
                { Keyspace = calls.Name };
            }

            await Task.Delay(KeyspaceIndexes.PollInterval, token).ConfigureAwait(false);
        }

        ValueTask<Page?> Send()
        {
            using CommandBuilder command = CommandBuilder.Start("GRID.UNIQUE"u8).Add(index).Add(id).Add(position);
            return calls.ReadShard(shard, command.Written, ReadPage, _settings, token);
        }
    }

    private GridDuplicateException Duplicates()
    {
        IEnumerable<string> shown = _duplicates.Take(MaxShown).Select(static keys =>
            string.Join(", ", keys.Take(MaxShown).Select(static key => KeyText.Of(key))) + (keys.Count > MaxShown ? ", ..." : ""));
        string count = _duplicates.Count == MaxValues ? $"at least {MaxValues}" : $"{_duplicates.Count}";
        return new GridDuplicateException(
            index,
            $"Index '{index}' of keyspace '{calls.Name}' cannot be unique, and remains a plain index. These groups of keys share a value " +
            $"({count} in all): {string.Join("; ", shown)}{(_duplicates.Count > MaxShown ? "; ..." : ".")} " +
            "Change or delete those entries, and create the index again.")
        {
            Keyspace = calls.Name,
            Duplicates = [.. _duplicates],
        };
    }

    private GridException Unreadable(byte[] key) => new(
        $"Index '{index}' of keyspace '{calls.Name}' cannot be unique, and remains a plain index. It cannot read key {KeyText.Of(key)}, " +
        "which is not JSON, is a hash with expiring fields, or lacks a member without a constant default. " +
        "Rewrite or delete such entries, and create the index again.")
    { Keyspace = calls.Name };

    /// <param name="Value">The ordered keys of the columns, or empty if the entry is unreadable.</param>
    /// <param name="Key">The entry's key.</param>
    private readonly record struct Row(byte[] Value, byte[] Key);

    /// <param name="Next">The position of the next page, or empty at the end.</param>
    /// <param name="Rows">The rows that have not been merged yet.</param>
    private sealed record Page(byte[] Next, Queue<Row> Rows);
}
