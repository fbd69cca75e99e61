using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Text.Json;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Queries;
using Grid.Formats.Queries;

namespace Grid.Client;

/// <summary>The results of a query. Each enumeration runs the query again. Instances are immutable and thread-safe.</summary>
/// <typeparam name="T">The type of a result.</typeparam>
/// <remarks>
/// Results are committed and unexpired when their shard reads them. An entry that does not change during the enumeration is returned exactly
/// once, even if a silo fails. An entry that changes can be missed or returned again. The operators that this class declares run at the
/// shards, and throw <see cref="NotSupportedException"/> for an expression that the shards cannot evaluate. Strings compare by their
/// ordinal values.
/// </remarks>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
public partial class QueryResults<T> : IAsyncEnumerable<T>
{
    private const int MaxPageSize = 100_000;

    private readonly Func<QueryRow, T> _read;

    internal QueryResults(QuerySource source, QueryBuilder builder, Expression element, Func<QueryRow, T> read) =>
        (Source, Builder, Element, _read) = (source, builder, element, read);

    private protected QuerySource Source { get; }

    private protected QueryBuilder Builder { get; }

    /// <summary>A result, as an expression on the entry.</summary>
    private protected Expression Element { get; }

    /// <inheritdoc/>
    /// <exception cref="GridCommandException">An entry is not JSON, or the query has no value for it.</exception>
    /// <exception cref="GridSerializationException">An entry cannot be read as the result type.</exception>
    public async IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        await foreach (QueryRow row in Source.ReadRowsAsync(Builder, [], cancellationToken).ConfigureAwait(false))
            yield return Read(row);
    }

    /// <summary>Returns one page of results, and a token for the next page. The token never expires and works in any process.</summary>
    /// <param name="size">The maximum number of results, from 1 to 100,000. A limit from <c>Take</c> applies to all pages together.</param>
    /// <param name="continuationToken">The token of the previous page of the same query, or null for the first page.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="ArgumentException">The token is invalid or belongs to another query.</exception>
    public async ValueTask<QueryPage<T>> ToPageAsync(int size, string? continuationToken = null, CancellationToken cancellationToken = default)
    {
        CallbackContext.Enter();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(size);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(size, MaxPageSize);
        PageToken start = continuationToken is null ? new([], 0) : PageToken.Parse(continuationToken, Builder)
            ?? throw new ArgumentException("The continuation token is invalid or belongs to another query.", nameof(continuationToken));

        // One more row shows whether there is another page.
        int wanted = Math.Clamp(Builder.Limit - start.Returned ?? int.MaxValue, 0, size + 1);
        QueryBuilder page = Builder with { Offset = continuationToken is null ? Builder.Offset : 0, Limit = wanted };
        List<QueryRow> rows = await Source.ReadRowsAsync(page, start.Position, cancellationToken)
            .ToListAsync(cancellationToken).ConfigureAwait(false);
        string? next = rows.Count > size ? new PageToken(rows[size - 1].Position, start.Returned + size).Format(Builder) : null;
        return new QueryPage<T>([.. rows.Take(size).Select(Read)], next);
    }

    /// <summary>Returns how the shards would run the query now.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async ValueTask<QueryPlan> ExplainAsync(CancellationToken cancellationToken = default)
    {
        using QueryRun run = await Source.StartAsync(Builder, cancellationToken).ConfigureAwait(false);
        string[] choices = await run.ExplainAsync(Builder.Limit).ConfigureAwait(false);
        string[] indexes = [.. choices.Where(static index => index.Length > 0)];
        string? usual = indexes.CountBy(static index => index).OrderByDescending(static index => index.Value).FirstOrDefault().Key;
        return new QueryPlan(usual, indexes.Length, choices.Length - indexes.Length);
    }

    private protected T Read(QueryRow row)
    {
        try
        {
            return _read(row);
        }
        catch (Exception failure) when (failure is JsonException or FormatException or NotSupportedException)
        {
            throw new GridSerializationException(
                $"Entry {KeyText.Of(row.Key)} in keyspace '{Source.Calls.Name}' matches the query but could not be read: {failure.Message}",
                failure)
            { Keyspace = Source.Calls.Name };
        }
    }
}

/// <summary>One page of a query's results.</summary>
/// <typeparam name="T">The type of a result.</typeparam>
/// <param name="Items">The results.</param>
/// <param name="ContinuationToken">The URL-safe token for the next page, or null if this is the last. It contains the last result's key.</param>
public sealed record QueryPage<T>(IReadOnlyList<T> Items, string? ContinuationToken);

/// <summary>Describes how a query runs. Each shard chooses for itself, and shards without entries are not counted.</summary>
/// <param name="Index">The name of the index that most shards use, or null if all of them scan.</param>
/// <param name="IndexedShards">The number of shards that use an index.</param>
/// <param name="ScannedShards">The number of shards that read all of their entries.</param>
public sealed record QueryPlan(string? Index, int IndexedShards, int ScannedShards);

/// <summary>Specifies how an entry's membership in a live query changed.</summary>
public enum QueryChangeKind
{
    /// <summary>The entry matches, and did not match before or was there when the query started.</summary>
    Added = 0,

    /// <summary>The entry changed and still matches.</summary>
    Updated = 1,

    /// <summary>The entry no longer matches, or no longer exists.</summary>
    Removed = 2,
}

/// <summary>A change in the results of a live query.</summary>
/// <typeparam name="TKey">The key's type.</typeparam>
/// <typeparam name="TValue">The value's type.</typeparam>
/// <param name="Kind">The kind of change.</param>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The entry's value, or the default for <see cref="QueryChangeKind.Removed"/>.</param>
public readonly record struct QueryChange<TKey, TValue>(QueryChangeKind Kind, TKey Key, TValue? Value);
