using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Channels;
using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>
/// Keeps track of the entries that match a query. It watches the keys that change, without values, and has each key's shard evaluate the
/// query on the current entry. After missed changes or a clear, it runs the whole query again and reports the differences.
/// </summary>
internal sealed class LiveQuery(PreparedQuery query)
{
    public const int MaxMatches = 1_000_000;

    private const int MaxPendingChanges = 4096;
    private const int MaxConcurrentChecks = 256;

    private static readonly TimeSpan ClosedRetryDelay = TimeSpan.FromMilliseconds(500);

    private static readonly ResultReader<QueryRow?> ReadMatch = static (operation, in result) => CommandErrors.Of(result.Value, operation.Keyspace) is { } error
        ? throw error
        : QuerySlice.Read(new RespReader(result.Value).Read().Text).Rows.FirstOrDefault();

    /// <summary>The version of each matching entry, by its key as Latin-1 text.</summary>
    private readonly Dictionary<string, ulong> _matches = [];

    /// <summary>Whether the first run has succeeded. Until then, a closed keyspace fails the query like any other call.</summary>
    private bool _hasStarted;

    /// <summary>Yields the current matches, and then the changes. A null row means that the entry no longer matches.</summary>
    public async IAsyncEnumerable<(QueryChangeKind Kind, byte[] Key, QueryRow? Row)> RunAsync(IKeyspace keyspace, [EnumeratorCancellation] CancellationToken token)
    {
        // Null stands for all keys. The position precedes the first run, so that no change falls between them.
        Channel<string?> changed = Channel.CreateBounded<string?>(MaxPendingChanges);
        changed.Writer.TryWrite(null);
        ChangePosition position = await Watching.NowAsync(query.Calls, query.Options, token).ConfigureAwait(false);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task watching = WatchAsync(Keyspace.Of(keyspace), position, changed.Writer, ended.Token);
        try
        {
            while (await changed.Reader.WaitToReadAsync(token).ConfigureAwait(false))
            {
                HashSet<string?> keys = [];
                while (keys.Count < MaxConcurrentChecks && changed.Reader.TryRead(out string? key))
                    keys.Add(key);
                await foreach ((string key, QueryRow? row) in ReadWhenOpenAsync(keys, token).ConfigureAwait(false))
                {
                    if (Note(key, row) is { } kind)
                        yield return (kind, Encoding.Latin1.GetBytes(key), row);
                }
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await watching.ConfigureAwait(false);
        }
    }

    private static async Task WatchAsync(IKeyspace keyspace, ChangePosition position, ChannelWriter<string?> changed, CancellationToken token)
    {
        try
        {
            await foreach (var change in keyspace.WatchAsync(new WatchOptions { Position = position }, token).ConfigureAwait(false))
            {
                bool isOfAll = change.Kind is GridChangeKind.Missed or GridChangeKind.Cleared;
                await changed.WriteAsync(isOfAll ? null : Encoding.Latin1.GetString(change.Key.Span), token).ConfigureAwait(false);
            }
        }
        catch (Exception failure)
        {
            changed.Complete(failure);
        }
    }

    /// <summary>Starts over while the keyspace is being restored. Its shards open at slightly different moments.</summary>
    private async IAsyncEnumerable<(string, QueryRow?)> ReadWhenOpenAsync(
        HashSet<string?> keys, [EnumeratorCancellation] CancellationToken token)
    {
        bool isClosed;
        do
        {
            isClosed = false;
            var rows = (keys.Contains(null) ? ReadAllAsync(token) : ReadAsync(keys!, token)).GetAsyncEnumerator(token);
            await using (rows.ConfigureAwait(false))
            {
                while (await TryMoveNextAsync(rows).ConfigureAwait(false))
                    yield return rows.Current;
            }
        }
        while (isClosed);
        _hasStarted = true;

        async ValueTask<bool> TryMoveNextAsync(IAsyncEnumerator<(string, QueryRow?)> rows)
        {
            try
            {
                return await rows.MoveNextAsync().ConfigureAwait(false);
            }
            catch (GridCommandException error) when (error.Code == FollowedKeyspace.LoadingCode && _hasStarted)
            {
                isClosed = true;
                await Task.Delay(ClosedRetryDelay, token).ConfigureAwait(false);
                return false;
            }
        }
    }

    private async IAsyncEnumerable<(string, QueryRow?)> ReadAllAsync([EnumeratorCancellation] CancellationToken token)
    {
        HashSet<string> gone = [.. _matches.Keys];
        await foreach (QueryRow row in QueryRun.ReadRowsAsync(query, [], limit: null, token).ConfigureAwait(false))
        {
            string key = Encoding.Latin1.GetString(row.Key);
            gone.Remove(key);
            yield return (key, row);
        }

        foreach (string key in gone)
            yield return (key, null);
    }

    private async IAsyncEnumerable<(string, QueryRow?)> ReadAsync(IEnumerable<string> keys, [EnumeratorCancellation] CancellationToken token)
    {
        foreach ((string, QueryRow?) match in await Task.WhenAll(keys.Select(async key => (key, await Match(key).ConfigureAwait(false)))).ConfigureAwait(false))
            yield return match;

        ValueTask<QueryRow?> Match(string text)
        {
            byte[] key = Encoding.Latin1.GetBytes(text);
            using CommandBuilder command = CommandBuilder.Start("GRID.MATCH"u8).Add(key).Add(query.Encoded);
            Operation operation = new() { Kind = OperationKind.ReadCommand, Value = command.Written };
            return query.Calls.Command(key, operation, ReadMatch, null, query.Options, token);
        }
    }

    /// <summary>Records an entry's state, and returns how it changed, if at all.</summary>
    private QueryChangeKind? Note(string key, QueryRow? row)
    {
        if (row is null)
            return _matches.Remove(key) ? QueryChangeKind.Removed : null;
        bool isKnown = _matches.TryGetValue(key, out ulong version);
        if (!isKnown && _matches.Count == MaxMatches)
        {
            throw new GridOverloadedException(
                $"A live query on keyspace '{query.Calls.Name}' has more than {MaxMatches} matches. Filter it further.")
            { Keyspace = query.Calls.Name };
        }

        _matches[key] = row.Version;
        return !isKnown ? QueryChangeKind.Added : version != row.Version ? QueryChangeKind.Updated : null;
    }
}
