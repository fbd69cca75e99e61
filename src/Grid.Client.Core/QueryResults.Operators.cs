using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Grid.Client.Operations;
using Grid.Client.Queries;
using Grid.Client.Queries.Linq;
using Grid.Formats.Queries;

namespace Grid.Client;

/// <content>The LINQ operators. They take precedence over those of <see cref="AsyncEnumerable"/>, which would read every result.</content>
public partial class QueryResults<T>
{
    /// <summary>Returns the results as a plain sequence, so that the operators that follow run in the client on every result.</summary>
    public IAsyncEnumerable<T> AsAsyncEnumerable() => this;

    /// <summary>Keeps the results that satisfy a predicate. Captured variables are evaluated now.</summary>
    /// <param name="predicate">The condition.</param>
    public QueryResults<T> Where(Expression<Func<T, bool>> predicate) => With(Filtered(predicate));

    /// <summary>Keeps the results of a type, which must be their own or one that <c>[JsonDerivedType]</c> lists.</summary>
    /// <typeparam name="TResult">The type.</typeparam>
    public QueryResults<TResult> OfType<TResult>()
    {
        ParameterExpression result = Expression.Parameter(typeof(T), "result");
        return Where(Expression.Lambda<Func<T, bool>>(Expression.TypeIs(result, typeof(TResult)), result))
            .Select(Expression.Lambda<Func<T, TResult>>(Expression.Convert(result, typeof(TResult)), result));
    }

    /// <summary>Projects each result in the client. The operators that follow still run at the shards.</summary>
    /// <typeparam name="TResult">The type of a new result.</typeparam>
    /// <param name="selector">Builds a new result.</param>
    public QueryResults<TResult> Select<TResult>(Expression<Func<T, TResult>> selector)
    {
        Expression selected = Apply(selector);
        Func<T, TResult> select = selector.ToDelegate();
        return new(Source, Builder, selected, row => select(_read(row)));
    }

    /// <summary>Projects each result to a tuple, which an expression tree cannot create. A filter or order on the tuple is refused.</summary>
    /// <typeparam name="TResult">The type of the tuple.</typeparam>
    /// <param name="selector">Builds a tuple.</param>
    [OverloadResolutionPriority(1)]
    public QueryResults<TResult> Select<TResult>(Func<T, TResult> selector)
        where TResult : struct, ITuple
    {
        ArgumentNullException.ThrowIfNull(selector);
        return new(Source, Builder, Expression.Invoke(Expression.Constant(selector), Element), row => selector(_read(row)));
    }

    /// <summary>Groups the results for aggregation.</summary>
    /// <typeparam name="TGroupKey">The type of a group's key.</typeparam>
    /// <param name="keySelector">Selects or computes a value, or creates an anonymous object from several.</param>
    public GroupedResults<TGroupKey, T> GroupBy<TGroupKey>(Expression<Func<T, TGroupKey>> keySelector) =>
        new(new(Source, Builder, Element, Apply(keySelector)), () => AsAsyncEnumerable().GroupBy(keySelector.ToDelegate()));

    /// <summary>Counts the results with each key. There can be at most 100,000 keys.</summary>
    /// <inheritdoc cref="GroupBy"/>
    public IAsyncEnumerable<KeyValuePair<TGroupKey, int>> CountBy<TGroupKey>(Expression<Func<T, TGroupKey>> keySelector) =>
        GroupBy(keySelector).Select(static group => KeyValuePair.Create(group.Key, group.Count()));

    /// <summary>Sorts the results in ascending order, with nulls first.</summary>
    /// <typeparam name="TMember">The type of the sort key.</typeparam>
    /// <param name="keySelector">Selects or computes the sort key.</param>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    public QueryResults<T> OrderBy<TMember>(Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer = null) =>
        With(Sorted(keySelector, comparer, isDescending: false, isFirst: true));

    /// <summary>Sorts the results in descending order, with nulls last.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public QueryResults<T> OrderByDescending<TMember>(Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer = null) =>
        With(Sorted(keySelector, comparer, isDescending: true, isFirst: true));

    /// <summary>Sorts results that are equal so far, in ascending order.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public QueryResults<T> ThenBy<TMember>(Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer = null) =>
        With(Sorted(keySelector, comparer, isDescending: false, isFirst: false));

    /// <summary>Sorts results that are equal so far, in descending order.</summary>
    /// <inheritdoc cref="OrderBy"/>
    public QueryResults<T> ThenByDescending<TMember>(Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer = null) =>
        With(Sorted(keySelector, comparer, isDescending: true, isFirst: false));

    /// <summary>Sorts the results by their own values in ascending order.</summary>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    public QueryResults<T> Order(IComparer<T>? comparer = null) => OrderBy(static result => result, comparer);

    /// <summary>Sorts the results by their own values in descending order.</summary>
    /// <inheritdoc cref="Order"/>
    public QueryResults<T> OrderDescending(IComparer<T>? comparer = null) => OrderByDescending(static result => result, comparer);

    /// <summary>Reverses the order of the results.</summary>
    public QueryResults<T> Reverse() => With(Builder.Reverse());

    /// <summary>Limits the number of results.</summary>
    /// <param name="count">The maximum number of results. If other steps follow, it can be at most 10,000.</param>
    public QueryResults<T> Take(int count) => With(Builder.Take(Math.Max(0, count)));

    /// <summary>Keeps the last results.</summary>
    /// <param name="count">The maximum number of results, up to 10,000.</param>
    public QueryResults<T> TakeLast(int count) => Reverse().Take(count).Reverse();

    /// <summary>Leaves out the first results. They are still read, so prefer <see cref="ToPageAsync"/> for many pages.</summary>
    /// <param name="count">The number of results. If steps other than <see cref="Take"/> follow, it can be at most 10,000.</param>
    public QueryResults<T> Skip(int count) => With(Builder.Skip(Math.Max(0, count)));

    /// <summary>Returns each result once. There can be at most 100,000 distinct results.</summary>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    public IAsyncEnumerable<T> Distinct(IEqualityComparer<T>? comparer = null) => IgnoresCase(comparer, typeof(T))
        ? (IAsyncEnumerable<T>)((QueryResults<string>)(object)this).GroupBy(static text => text.ToUpperInvariant())
            .Select(static group => group.First())
        : Source.Group<T>(Builder, Element, Element, selector: null);

    /// <summary>Counts the results.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="OverflowException">The number exceeds <see cref="int.MaxValue"/>.</exception>
    public async ValueTask<int> CountAsync(CancellationToken cancellationToken = default) =>
        checked((int)await LongCountAsync(cancellationToken).ConfigureAwait(false));

    /// <summary>Counts the results that satisfy a predicate.</summary>
    /// <param name="predicate">The condition.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<int> CountAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).CountAsync(cancellationToken);

    /// <summary>Counts the results.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<long> LongCountAsync(CancellationToken cancellationToken = default) => Source.CountAsync(Builder, cancellationToken);

    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public ValueTask<long> LongCountAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).LongCountAsync(cancellationToken);

    /// <summary>Returns whether there is a result.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<bool> AnyAsync(CancellationToken cancellationToken = default) => AnyAsync(Builder, cancellationToken);

    /// <summary>Returns whether a result satisfies a predicate.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public ValueTask<bool> AnyAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        AnyAsync(Filtered(predicate), cancellationToken);

    /// <summary>Returns whether every result satisfies a predicate.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public async ValueTask<bool> AllAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        !await AnyAsync(Builder.Where(Term.Not(Source.Translator.Condition(Apply(predicate)))), cancellationToken).ConfigureAwait(false);

    /// <summary>Returns whether a result equals a value.</summary>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<bool> ContainsAsync(T value, CancellationToken cancellationToken = default) =>
        ContainsAsync(value, comparer: null, cancellationToken);

    /// <summary>Returns whether a result equals a value according to a comparer.</summary>
    /// <param name="value">The value.</param>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<bool> ContainsAsync(T value, IEqualityComparer<T>? comparer, CancellationToken cancellationToken = default) => AnyAsync(
        Builder.Where(Source.Translator.Equal(Element, Expression.Constant(value, typeof(T)), IgnoresCase(comparer, typeof(T)))),
        cancellationToken);

    /// <summary>Returns the first result.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There is none.</exception>
    public ValueTask<T> FirstAsync(CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Head(1).FirstAsync(cancellationToken));

    /// <summary>Returns the first result that satisfies a predicate.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    /// <exception cref="InvalidOperationException">There is none.</exception>
    public ValueTask<T> FirstAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).FirstAsync(cancellationToken);

    /// <summary>Returns the first result, or the default value if there is none.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<T?> FirstOrDefaultAsync(CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Head(1).FirstOrDefaultAsync(cancellationToken));

    /// <summary>Returns the first result that satisfies a predicate, or the default value if there is none.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public ValueTask<T?> FirstOrDefaultAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).FirstOrDefaultAsync(cancellationToken);

    /// <summary>Returns the first result that satisfies a predicate, or a given value if there is none.</summary>
    /// <param name="predicate">The condition.</param>
    /// <param name="defaultValue">The value to return if there is no such result.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<T> FirstOrDefaultAsync(
        Expression<Func<T, bool>> predicate, T defaultValue, CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Where(predicate).Head(1).FirstOrDefaultAsync(defaultValue, cancellationToken));

    /// <summary>Returns the last result.</summary>
    /// <inheritdoc cref="FirstAsync(CancellationToken)"/>
    public ValueTask<T> LastAsync(CancellationToken cancellationToken = default) => Reverse().FirstAsync(cancellationToken);

    /// <summary>Returns the last result that satisfies a predicate.</summary>
    /// <inheritdoc cref="FirstAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public ValueTask<T> LastAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).LastAsync(cancellationToken);

    /// <summary>Returns the last result, or the default value if there is none.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<T?> LastOrDefaultAsync(CancellationToken cancellationToken = default) => Reverse().FirstOrDefaultAsync(cancellationToken);

    /// <summary>Returns the last result that satisfies a predicate, or the default value if there is none.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    public ValueTask<T?> LastOrDefaultAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).LastOrDefaultAsync(cancellationToken);

    /// <summary>Returns the last result, or a given value if there is none.</summary>
    /// <param name="defaultValue">The value to return if there is no result.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    public ValueTask<T> LastOrDefaultAsync(T defaultValue, CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Reverse().Head(1).FirstOrDefaultAsync(defaultValue, cancellationToken));

    /// <summary>Returns the last result that satisfies a predicate, or a given value if there is none.</summary>
    /// <inheritdoc cref="FirstOrDefaultAsync(Expression{Func{T, bool}}, T, CancellationToken)"/>
    public ValueTask<T> LastOrDefaultAsync(
        Expression<Func<T, bool>> predicate, T defaultValue, CancellationToken cancellationToken = default) =>
        Where(predicate).LastOrDefaultAsync(defaultValue, cancellationToken);

    /// <summary>Returns the only result.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There is none, or more than one.</exception>
    public ValueTask<T> SingleAsync(CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Head(2).SingleAsync(cancellationToken));

    /// <summary>Returns the only result that satisfies a predicate.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    /// <exception cref="InvalidOperationException">There is none, or more than one.</exception>
    public ValueTask<T> SingleAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).SingleAsync(cancellationToken);

    /// <summary>Returns the only result, or the default value if there is none.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There is more than one.</exception>
    public ValueTask<T?> SingleOrDefaultAsync(CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Head(2).SingleOrDefaultAsync(cancellationToken));

    /// <summary>Returns the only result that satisfies a predicate, or the default value if there is none.</summary>
    /// <inheritdoc cref="CountAsync(Expression{Func{T, bool}}, CancellationToken)"/>
    /// <exception cref="InvalidOperationException">There is more than one.</exception>
    public ValueTask<T?> SingleOrDefaultAsync(Expression<Func<T, bool>> predicate, CancellationToken cancellationToken = default) =>
        Where(predicate).SingleOrDefaultAsync(cancellationToken);

    /// <summary>Returns the only result that satisfies a predicate, or a given value if there is none.</summary>
    /// <inheritdoc cref="FirstOrDefaultAsync(Expression{Func{T, bool}}, T, CancellationToken)"/>
    /// <exception cref="InvalidOperationException">There is more than one.</exception>
    public ValueTask<T> SingleOrDefaultAsync(
        Expression<Func<T, bool>> predicate, T defaultValue, CancellationToken cancellationToken = default) =>
        CallbackContext.Start(() => Where(predicate).Head(2).SingleOrDefaultAsync(defaultValue, cancellationToken));

    /// <summary>Returns the first result with the lowest key other than null.</summary>
    /// <typeparam name="TMember">The type of the key.</typeparam>
    /// <param name="keySelector">Selects or computes the key.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no results, and <typeparamref name="T"/> cannot be null.</exception>
    public ValueTask<T?> MinByAsync<TMember>(Expression<Func<T, TMember>> keySelector, CancellationToken cancellationToken = default) =>
        ExtremeAsync(keySelector, comparer: null, isMax: false, cancellationToken);

    /// <summary>Returns the first result with the lowest key other than null, according to a comparer.</summary>
    /// <typeparam name="TMember">The type of the key.</typeparam>
    /// <param name="keySelector">Selects or computes the key.</param>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no results, and <typeparamref name="T"/> cannot be null.</exception>
    public ValueTask<T?> MinByAsync<TMember>(
        Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer, CancellationToken cancellationToken = default) =>
        ExtremeAsync(keySelector, comparer, isMax: false, cancellationToken);

    /// <summary>Returns the first result with the highest key.</summary>
    /// <inheritdoc cref="MinByAsync{TMember}(Expression{Func{T, TMember}}, CancellationToken)"/>
    public ValueTask<T?> MaxByAsync<TMember>(Expression<Func<T, TMember>> keySelector, CancellationToken cancellationToken = default) =>
        ExtremeAsync(keySelector, comparer: null, isMax: true, cancellationToken);

    /// <summary>Returns the first result with the highest key according to a comparer.</summary>
    /// <inheritdoc cref="MinByAsync{TMember}(Expression{Func{T, TMember}}, IComparer{TMember}, CancellationToken)"/>
    public ValueTask<T?> MaxByAsync<TMember>(
        Expression<Func<T, TMember>> keySelector, IComparer<TMember>? comparer, CancellationToken cancellationToken = default) =>
        ExtremeAsync(keySelector, comparer, isMax: true, cancellationToken);

    /// <summary>Adds up numeric results, ignoring nulls.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="OverflowException">The sum is out of the range of <typeparamref name="T"/>.</exception>
    public ValueTask<T> SumAsync(CancellationToken cancellationToken = default) => AggregateAsync<T>("Sum", Element, cancellationToken);

    /// <summary>Returns the lowest result, ignoring nulls. Without values, it is null.</summary>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no values, and <typeparamref name="T"/> cannot be null.</exception>
    public ValueTask<T?> MinAsync(CancellationToken cancellationToken = default) => AggregateAsync<T?>("Min", Element, cancellationToken);

    /// <summary>Returns the lowest result according to a comparer, ignoring nulls. Without values, it is null.</summary>
    /// <param name="comparer">Null, <see cref="StringComparer.Ordinal"/> or <see cref="StringComparer.OrdinalIgnoreCase"/>.</param>
    /// <param name="cancellationToken">Cancels the query.</param>
    /// <exception cref="InvalidOperationException">There are no values, and <typeparamref name="T"/> cannot be null.</exception>
    public ValueTask<T?> MinAsync(IComparer<T>? comparer, CancellationToken cancellationToken = default) =>
        MinByAsync(static result => result, comparer, cancellationToken);

    /// <summary>Returns the highest result, ignoring nulls. Without values, it is null.</summary>
    /// <inheritdoc cref="MinAsync(CancellationToken)"/>
    public ValueTask<T?> MaxAsync(CancellationToken cancellationToken = default) => AggregateAsync<T?>("Max", Element, cancellationToken);

    /// <summary>Returns the highest result according to a comparer, ignoring nulls. Without values, it is null.</summary>
    /// <inheritdoc cref="MinAsync(IComparer{T}, CancellationToken)"/>
    public ValueTask<T?> MaxAsync(IComparer<T>? comparer, CancellationToken cancellationToken = default) =>
        MaxByAsync(static result => result, comparer, cancellationToken);

    internal ValueTask<TResult> AverageAsync<TResult>(CancellationToken token) => AggregateAsync<TResult>("Average", Element, token);

    /// <summary>Returns a lambda's body as an expression on the entry.</summary>
    private protected Expression Apply(LambdaExpression function, [CallerArgumentExpression(nameof(function))] string? name = null) =>
        Inliner.Apply(function ?? throw new ArgumentNullException(name), Element);

    private protected QueryBuilder Filtered(LambdaExpression predicate) => Builder.Where(Source.Translator.Condition(Apply(predicate)));

    private protected QueryBuilder Sorted(LambdaExpression keySelector, object? comparer, bool isDescending, bool isFirst)
    {
        Expression key = Apply(keySelector);
        bool ignoresCase = IgnoresCase(comparer, key.Type);
        return Builder.Sort(Comparisons.Folded(Source.Translator.Ordered(key), ignoresCase), isDescending, isFirst);
    }

    private protected async ValueTask<TResult> AggregateAsync<TResult>(string function, Expression values, CancellationToken token)
    {
        Aggregation aggregation = new(Source.Translator, Element, []);
        Func<QueryGroup, object?> read = aggregation.Add(function, new Sequence(values), typeof(TResult));
        return (TResult)read(await Source.AggregateAsync(Builder, aggregation.Aggregated, token).ConfigureAwait(false))!;
    }

    private static bool IgnoresCase(object? comparer, Type type) => Comparers.IgnoresCase(comparer, type)
        ?? throw Refusal.Of(comparer!, "the shards have only the default comparer, StringComparer.Ordinal and OrdinalIgnoreCase");

    private QueryResults<T> With(QueryBuilder builder) => new(Source, builder, Element, _read);

    private IAsyncEnumerable<T> Head(int count) => Take(count).AsAsyncEnumerable();

    private ValueTask<bool> AnyAsync(QueryBuilder query, CancellationToken token) =>
        CallbackContext.Start(() => Source.ReadRowsAsync(query.Take(1).KeysOnly() with { Order = [] }, [], token).AnyAsync(token));

    private async ValueTask<T?> ExtremeAsync(LambdaExpression keySelector, object? comparer, bool isMax, CancellationToken token)
    {
        QueryBuilder sorted = Sorted(keySelector, comparer, isMax, isFirst: true);
        await foreach (T first in With(sorted.Where(Term.Not(Term.IsNull(sorted.Order[0].Term))))
            .Head(1).WithCancellation(token).ConfigureAwait(false))
            return first;
        return default(T) is null ? await FirstOrDefaultAsync(token).ConfigureAwait(false) : await FirstAsync(token).ConfigureAwait(false);
    }
}
