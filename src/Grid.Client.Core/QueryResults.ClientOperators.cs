using System.ComponentModel;

namespace Grid.Client;

/// <content>
/// The LINQ operators that look like part of a query, but that shards cannot run. They hide those of <see cref="AsyncEnumerable"/>, so that
/// the compiler warns a caller who has not asked for evaluation in the client.
/// </content>
public partial class QueryResults<T>
{
    private const string RunsInClient = "This operator downloads every result and runs in the client. To confirm that, call AsAsyncEnumerable() first.";

    /// <summary>Runs <c>Join</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> Join<TInner, TJoinKey, TResult>(
        IAsyncEnumerable<TInner> inner,
        Func<T, TJoinKey> outerKeySelector,
        Func<TInner, TJoinKey> innerKeySelector,
        Func<T, TInner, TResult> resultSelector,
        IEqualityComparer<TJoinKey>? comparer = null) =>
        AsAsyncEnumerable().Join(inner, outerKeySelector, innerKeySelector, resultSelector, comparer);

    /// <summary>Runs <c>LeftJoin</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> LeftJoin<TInner, TJoinKey, TResult>(
        IAsyncEnumerable<TInner> inner,
        Func<T, TJoinKey> outerKeySelector,
        Func<TInner, TJoinKey> innerKeySelector,
        Func<T, TInner?, TResult> resultSelector,
        IEqualityComparer<TJoinKey>? comparer = null) =>
        AsAsyncEnumerable().LeftJoin(inner, outerKeySelector, innerKeySelector, resultSelector, comparer);

    /// <summary>Runs <c>RightJoin</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> RightJoin<TInner, TJoinKey, TResult>(
        IAsyncEnumerable<TInner> inner,
        Func<T, TJoinKey> outerKeySelector,
        Func<TInner, TJoinKey> innerKeySelector,
        Func<T?, TInner, TResult> resultSelector,
        IEqualityComparer<TJoinKey>? comparer = null) =>
        AsAsyncEnumerable().RightJoin(inner, outerKeySelector, innerKeySelector, resultSelector, comparer);

    /// <summary>Runs <c>GroupJoin</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> GroupJoin<TInner, TJoinKey, TResult>(
        IAsyncEnumerable<TInner> inner,
        Func<T, TJoinKey> outerKeySelector,
        Func<TInner, TJoinKey> innerKeySelector,
        Func<T, IEnumerable<TInner>, TResult> resultSelector,
        IEqualityComparer<TJoinKey>? comparer = null) =>
        AsAsyncEnumerable().GroupJoin(inner, outerKeySelector, innerKeySelector, resultSelector, comparer);

    /// <summary>Runs <c>SelectMany</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> SelectMany<TResult>(Func<T, IEnumerable<TResult>> selector) =>
        AsAsyncEnumerable().SelectMany(selector);

    /// <summary>Runs <c>SelectMany</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<TResult> SelectMany<TCollection, TResult>(
        Func<T, IEnumerable<TCollection>> collectionSelector, Func<T, TCollection, TResult> resultSelector) =>
        AsAsyncEnumerable().SelectMany(collectionSelector, resultSelector);

    /// <summary>Runs <c>DistinctBy</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> DistinctBy<TMember>(Func<T, TMember> keySelector, IEqualityComparer<TMember>? comparer = null) =>
        AsAsyncEnumerable().DistinctBy(keySelector, comparer);

    /// <summary>Runs <c>Union</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> Union(IAsyncEnumerable<T> second, IEqualityComparer<T>? comparer = null) =>
        AsAsyncEnumerable().Union(second, comparer);

    /// <summary>Runs <c>UnionBy</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> UnionBy<TMember>(
        IAsyncEnumerable<T> second, Func<T, TMember> keySelector, IEqualityComparer<TMember>? comparer = null) =>
        AsAsyncEnumerable().UnionBy(second, keySelector, comparer);

    /// <summary>Runs <c>Intersect</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> Intersect(IAsyncEnumerable<T> second, IEqualityComparer<T>? comparer = null) =>
        AsAsyncEnumerable().Intersect(second, comparer);

    /// <summary>Runs <c>IntersectBy</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> IntersectBy<TMember>(
        IAsyncEnumerable<TMember> second, Func<T, TMember> keySelector, IEqualityComparer<TMember>? comparer = null) =>
        AsAsyncEnumerable().IntersectBy(second, keySelector, comparer);

    /// <summary>Runs <c>Except</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> Except(IAsyncEnumerable<T> second, IEqualityComparer<T>? comparer = null) =>
        AsAsyncEnumerable().Except(second, comparer);

    /// <summary>Runs <c>ExceptBy</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> ExceptBy<TMember>(
        IAsyncEnumerable<TMember> second, Func<T, TMember> keySelector, IEqualityComparer<TMember>? comparer = null) =>
        AsAsyncEnumerable().ExceptBy(second, keySelector, comparer);

    /// <summary>Runs <c>SkipWhile</c> in the client, on every result.</summary>
    [Obsolete(RunsInClient), EditorBrowsable(EditorBrowsableState.Never)]
    public IAsyncEnumerable<T> SkipWhile(Func<T, bool> predicate) =>
        AsAsyncEnumerable().SkipWhile(predicate);
}
