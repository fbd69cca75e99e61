using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Grid.Client.Queries;

namespace Grid.Client;

/// <summary>The groups of a query, whose aggregates the shards compute. Instances are immutable and thread-safe.</summary>
/// <typeparam name="TGroupKey">The type of a group's key.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
public sealed class GroupedQuery<TGroupKey, TValue>
{
    private readonly QuerySource _source;
    private readonly QueryBuilder _builder;
    private readonly Expression _element;
    private readonly Expression _key;

    internal GroupedQuery(QuerySource source, QueryBuilder builder, Expression element, Expression key) =>
        (_source, _builder, _element, _key) = (source, builder, element, key);

    /// <summary>Returns one result for each group, of which there can be at most 100,000.</summary>
    /// <remarks>If the query is sorted, the groups are in the order of their first entries, and otherwise in that of their keys.</remarks>
    /// <typeparam name="TResult">The type of a result.</typeparam>
    /// <param name="selector">Builds a result from <c>Key</c> and aggregates such as <c>Count</c>, <c>Sum</c> and <c>Max</c>.</param>
    /// <exception cref="NotSupportedException">The selector or the key cannot be evaluated at the shards.</exception>
    public IAsyncEnumerable<TResult> Select<TResult>(Expression<Func<IGrouping<TGroupKey, TValue>, TResult>> selector)
    {
        ArgumentNullException.ThrowIfNull(selector);
        return _source.Group<TResult>(_builder, _element, _key, selector);
    }
}
