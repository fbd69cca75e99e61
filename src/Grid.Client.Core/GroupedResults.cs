using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;

namespace Grid.Client;

/// <summary>The groups of a query's projected results. Instances are immutable and thread-safe.</summary>
/// <typeparam name="TGroupKey">The type of a group's key.</typeparam>
/// <typeparam name="T">The type of a result.</typeparam>
/// <remarks><see cref="Select"/> computes aggregates at the shards. Enumerating the groups themselves reads every result.</remarks>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
public sealed class GroupedResults<TGroupKey, T> : IAsyncEnumerable<IGrouping<TGroupKey, T>>
{
    private readonly GroupedQuery<TGroupKey, T> _query;
    private readonly Func<IAsyncEnumerable<IGrouping<TGroupKey, T>>> _readGroups;

    internal GroupedResults(GroupedQuery<TGroupKey, T> query, Func<IAsyncEnumerable<IGrouping<TGroupKey, T>>> readGroups) =>
        (_query, _readGroups) = (query, readGroups);

    /// <inheritdoc cref="GroupedQuery{TGroupKey, TValue}.Select"/>
    public IAsyncEnumerable<TResult> Select<TResult>(Expression<Func<IGrouping<TGroupKey, T>, TResult>> selector) => _query.Select(selector);

    /// <inheritdoc/>
    public IAsyncEnumerator<IGrouping<TGroupKey, T>> GetAsyncEnumerator(CancellationToken cancellationToken = default) =>
        _readGroups().GetAsyncEnumerator(cancellationToken);
}
