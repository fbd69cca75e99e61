using Grid.Client;
using Grid.Client.Queries;
using Grid.Formats.Queries;

namespace Grid.Admin.Data;

/// <summary>Finds the entries that a request asks for: by a query if it has a filter or order, and otherwise by a scan.</summary>
internal sealed class KeySearch(IKeyspace keyspace, DataRequest request, TimeProvider time, CancellationToken token)
{
    /// <summary>The number of entries after which a request for the largest keys returns a partial result.</summary>
    internal const int MaxMeasuredEntries = 100_000;

    /// <summary>The same, for the bytes of the strings, which a scan transfers.</summary>
    private const long MaxMeasuredBytes = 256 << 20;

    /// <summary>The time after which a scan returns what it has found, with a cursor.</summary>
    private static readonly TimeSpan ScanTime = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(20);

    private readonly ResultRows _rows = new(keyspace, token);
    private readonly long _startedAt = time.GetTimestamp();

    private bool HasTime => time.GetElapsedTime(_startedAt) < ScanTime;

    /// <exception cref="FormatException">The filter, order or cursor is invalid.</exception>
    public Task<SearchResult> SearchAsync() =>
        string.IsNullOrWhiteSpace(request.Filter) && string.IsNullOrEmpty(request.OrderBy) ? ScanAsync() : QueryAsync();

    /// <summary>Returns how the shards would run the query for one page.</summary>
    public async Task<QueryPlan> ExplainAsync() => await (await BuildQueryAsync(limit: request.PageSize + 1, token)).ExplainAsync(token);

    public async Task<LargestKeys> FindLargestAsync()
    {
        KeyScanner scanner = await KeyScanner.OpenAsync(keyspace, request, token);
        (List<FoundKey> largest, long entries, long bytes, int size) = ([], 0, 0, request.PageSize);
        do
        {
            List<StoredEntry> step = (await scanner.StepAsync())!;
            (entries, bytes) = (entries + step.Count, bytes + step.Sum(static entry => (long)entry.Value.Length));
            FoundKey[] measured = await Task.WhenAll(step.Select(_rows.MeasureAsync));
            largest = [.. largest.Concat(measured).OrderByDescending(static row => row.Bytes).Take(size)];
        }
        while (scanner.Cursor is not null && entries < MaxMeasuredEntries && bytes < MaxMeasuredBytes && HasTime);
        return new LargestKeys(largest, entries, scanner.Cursor);
    }

    private async Task<SearchResult> ScanAsync()
    {
        KeyScanner scanner = await KeyScanner.OpenAsync(keyspace, request, token);
        List<FoundKey> found = [];

        // A full page is followed by steps without results, so that the last page has no cursor.
        while (await scanner.StepAsync(Math.Max(0, request.PageSize - found.Count)) is { } step)
        {
            found.AddRange(await Task.WhenAll(step.Select(_rows.DescribeAsync)));
            if (scanner.Cursor is null || !HasTime)
                break;
        }

        return new SearchResult([.. found.OrderBy(static row => row.Name, StringComparer.Ordinal)], scanner.Cursor is null, scanner.Cursor);
    }

    private async Task<SearchResult> QueryAsync()
    {
        using CancellationTokenSource timeout = new(QueryTimeout, time);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token, timeout.Token);
        QueryPage<QueryRow> page;
        try
        {
            page = await (await BuildQueryAsync(limit: null, ended.Token)).ToPageAsync(request.PageSize, request.Cursor, ended.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            return new SearchResult([], IsComplete: false, Cursor: null);
        }

        FoundKey[] found = await Task.WhenAll(page.Items.Select(async row =>
        {
            GridExpiry expiry = await keyspace.GetExpiryAsync(row.Key, cancellationToken: token);
            return await _rows.DescribeAsync(new StoredEntry(row.Key, row.Type, row.Body, expiry.ExpiresAt));
        }));
        return new SearchResult(found, page.ContinuationToken is null, page.ContinuationToken);
    }

    private async Task<QueryResults<QueryRow>> BuildQueryAsync(int? limit, CancellationToken cancellation)
    {
        QuerySource source = new(keyspace, default);
        QueryBuilder query = new() { KeyPrefix = request.Prefix ?? "", Filter = FilterText.Parse(request.Filter ?? ""), Limit = limit };
        if (string.IsNullOrEmpty(request.OrderBy))
            return source.Rows(query);
        (string path, FieldType? type) = FilterText.ParseOrder(request.OrderBy);
        type ??= await MemberTypes.FindAsync(source, query.KeyPrefix, path, cancellation);
        return source.Rows(query.Sort(FilterText.MemberAt(path, type ?? FieldType.Text), request.Descending, isFirst: true));
    }
}
