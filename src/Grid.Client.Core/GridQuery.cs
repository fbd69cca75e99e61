using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Grid.Client.Queries;
using Grid.Client.Queries.Linq;
using Grid.Formats.Queries;

namespace Grid.Client;

/// <summary>A query on the JSON values and hashes of a keyspace, which runs at the shards. Instances are immutable and thread-safe.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
/// <remarks>
/// Each method throws <see cref="NotSupportedException"/> for an expression that the shards cannot evaluate. Strings compare by their
/// ordinal values. To run operators in the client, call <see cref="QueryResults{T}.AsAsyncEnumerable"/> first.
/// </remarks>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
public sealed class GridQuery<TKey, TValue> : QueryResults<TValue>
    where TKey : notnull
{
    private readonly QuerySource<TKey, TValue> _source;

    internal GridQuery(QuerySource<TKey, TValue> source, QueryBuilder builder)
        : base(source, builder, QuerySource<TKey, TValue>.Value, source.ReadValue) => _source = source;

    /// <summary>Keeps the entries that satisfy a predicate. Captured variables are evaluated now.</summary>
    /// <param name="predicate">The condition.</param>
    public new GridQuery<TKey, TValue> Where(Expression<Func<TValue, bool>> predicate) => new(_source, Filtered(predicate));

    /// <summary>Sorts the entries by a member in ascending order, with nulls first.</summary>
    /// <typeparam name="TMember">The member's type.</typeparam>
    /// <param name="member">Selects or computes the value.</param>
    public GridQuery<TKey, TValue> OrderBy<TMember>(Expression<Func<TValue, TMember>> member) =>
        new(_source, Sorted(member, comparer: null, isDescending: false, isFirst: true));

    /// <summary>Sorts the entries by a member in descending order, with nulls last.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public GridQuery<TKey, TValue> OrderByDescending<TMember>(Expression<Func<TValue, TMember>> member) =>
        new(_source, Sorted(member, comparer: null, isDescending: true, isFirst: true));

    /// <summary>Sorts entries that are equal so far by another member, in ascending order.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public GridQuery<TKey, TValue> ThenBy<TMember>(Expression<Func<TValue, TMember>> member) =>
        new(_source, Sorted(member, comparer: null, isDescending: false, isFirst: false));

    /// <summary>Sorts entries that are equal so far by another member, in descending order.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public GridQuery<TKey, TValue> ThenByDescending<TMember>(Expression<Func<TValue, TMember>> member) =>
        new(_source, Sorted(member, comparer: null, isDescending: true, isFirst: false));

    /// <summary>Limits the number of results.</summary>
    /// <param name="count">The maximum number of results, 0 or more. If a filter, order or aggregate follows, it can be at most 10,000.</param>
    public new GridQuery<TKey, TValue> Take(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        return new(_source, Builder.Take(count));
    }

    /// <inheritdoc cref="QueryResults{T}.Skip"/>
    public new GridQuery<TKey, TValue> Skip(int count) => new(_source, Builder.Skip(Math.Max(0, count)));

    /// <summary>Projects each entry. The shards send only the members that the selector reads, and the client builds the result from them.</summary>
    /// <typeparam name="TResult">The type of a result.</typeparam>
    /// <param name="selector">Builds a result.</param>
    public new QueryResults<TResult> Select<TResult>(Expression<Func<TValue, TResult>> selector)
    {
        Expression selected = Apply(selector);
        if (_source.ReadsMembers && Projection.Translate<TResult>(_source.Translator, selected) is (Term[] members, var read))
            return new(_source, Builder with { Output = QueryOutput.Fields, Selected = members }, selected, read);
        Func<TValue, TResult> select = selector.ToDelegate();
        return new(_source, Builder, selected, row => select(_source.ReadValue(row)));
    }

    /// <summary>Returns each value with its key.</summary>
    public QueryResults<KeyValuePair<TKey, TValue>> WithKeys() =>
        new(_source, Builder, QuerySource<TKey, TValue>.Entry, row => new(_source.ReadKey(row.Key), _source.ReadValue(row)));

    /// <summary>Groups the entries for aggregation.</summary>
    /// <typeparam name="TGroupKey">The type of a group's key.</typeparam>
    /// <param name="key">Selects or computes a value, or creates an anonymous object from several.</param>
    public new GroupedQuery<TGroupKey, TValue> GroupBy<TGroupKey>(Expression<Func<TValue, TGroupKey>> key) =>
        new(_source, Builder, Element, Apply(key));

    /// <summary>Counts the entries at the shards.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    public new ValueTask<long> CountAsync(CancellationToken cancellationToken = default) => LongCountAsync(cancellationToken);

    /// <summary>Adds up a numeric member at the shards, ignoring nulls.</summary>
    /// <typeparam name="TMember">The member's type.</typeparam>
    /// <param name="member">Selects or computes the value.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="OverflowException">The sum is out of the range of <typeparamref name="TMember"/>.</exception>
    public ValueTask<TMember> SumAsync<TMember>(Expression<Func<TValue, TMember>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<TMember>(nameof(Enumerable.Sum), Apply(member), cancellationToken);

    /// <summary>Finds the minimum of a member at the shards, ignoring nulls. Without values, the result is null.</summary>
    /// <typeparam name="TMember">The member's type.</typeparam>
    /// <param name="member">Selects or computes the value.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no values, and <typeparamref name="TMember"/> cannot be null.</exception>
    public ValueTask<TMember?> MinAsync<TMember>(Expression<Func<TValue, TMember>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<TMember?>(nameof(Enumerable.Min), Apply(member), cancellationToken);

    /// <summary>Finds the maximum of a member at the shards, ignoring nulls. Without values, the result is null.</summary>
    /// <inheritdoc cref="MinAsync"/>
    public ValueTask<TMember?> MaxAsync<TMember>(Expression<Func<TValue, TMember>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<TMember?>(nameof(Enumerable.Max), Apply(member), cancellationToken);

    /// <summary>Averages a numeric member at the shards, ignoring nulls. Without values, the result is null.</summary>
    /// <param name="member">Selects or computes the value.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<double?> AverageAsync(Expression<Func<TValue, long?>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<double?>(nameof(Enumerable.Average), Apply(member), cancellationToken);

    /// <inheritdoc cref="AverageAsync(Expression{Func{TValue, long?}}, CancellationToken)"/>
    public ValueTask<double?> AverageAsync(Expression<Func<TValue, double?>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<double?>(nameof(Enumerable.Average), Apply(member), cancellationToken);

    /// <inheritdoc cref="AverageAsync(Expression{Func{TValue, long?}}, CancellationToken)"/>
    public ValueTask<decimal?> AverageAsync(Expression<Func<TValue, decimal?>> member, CancellationToken cancellationToken = default) =>
        AggregateAsync<decimal?>(nameof(Enumerable.Average), Apply(member), cancellationToken);

    /// <summary>Reports the entries that match now, and then each entry that starts to match, changes, or stops matching.</summary>
    /// <remarks>
    /// Changes to one entry in quick succession can be reported as one, with the latest value. The client holds the key of each match, up
    /// to one million.
    /// </remarks>
    /// <param name="cancellationToken">Ends the enumeration.</param>
    public async IAsyncEnumerable<QueryChange<TKey, TValue>> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        if (Builder is not { Offset: 0, Limit: null, Source: null })
            throw new NotSupportedException("A live query cannot have Take or Skip. Filter it instead.");
        LiveQuery live = new(await PreparedQuery.CreateAsync(_source.Calls, _source.Options, Builder, cancellationToken).ConfigureAwait(false));
        await foreach ((QueryChangeKind kind, byte[] key, QueryRow? row) in live.RunAsync(_source.Bytes, cancellationToken).ConfigureAwait(false))
            yield return new(kind, _source.ReadKey(key), row is null ? default : Read(row));
    }
}
