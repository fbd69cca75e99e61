using System.Collections.Immutable;
using System.Text;
using Grid.Client.Queries.Linq;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>The steps of a query so far. Each method returns a new instance.</summary>
internal sealed record QueryBuilder
{
    public string KeyPrefix { get; init; } = "";

    public string KeySuffix { get; init; } = "";

    public Term Filter { get; init; } = Term.True;

    public ImmutableList<QueryOrder> Order { get; init; } = [];

    public QueryOutput Output { get; init; }

    public IReadOnlyList<Term> Selected { get; init; } = [];

    public IReadOnlyList<Term> Aggregated { get; init; } = [];

    /// <summary>The number of results to leave out at the start.</summary>
    public int Offset { get; init; }

    /// <summary>The maximum number of results, or null for all.</summary>
    public int? Limit { get; init; }

    /// <summary>The steps up to a <c>Take</c> or <c>Skip</c> that other steps follow. They run first, and their keys become a filter.</summary>
    public QueryBuilder? Source { get; init; }

    /// <summary>The number of levels at the start of <see cref="Order"/> that the last <c>OrderBy</c> and its <c>ThenBy</c> calls added.</summary>
    private int OpenOrderLevels { get; init; }

    /// <exception cref="NotSupportedException">The query already has too many conditions.</exception>
    public QueryBuilder Where(Term condition) => Filter.Conjuncts.Length > Term.MaxNodes
        ? throw ExpressionLimits.TooLarge()
        : Unlimited() with { Filter = Term.And(Filter, condition) };

    public QueryBuilder Sort(Term key, bool isDescending, bool isFirst)
    {
        int level = isFirst ? 0 : OpenOrderLevels;
        return Unlimited() with { Order = Order.Insert(level, new QueryOrder(key, isDescending)), OpenOrderLevels = level + 1 };
    }

    /// <remarks>The direction of the first level is also that of the keys' hashes, so a query without an order gets a constant level.</remarks>
    public QueryBuilder Reverse() => Unlimited() with
    {
        Order = [.. Order.DefaultIfEmpty(new QueryOrder(Term.Null, false))
            .Select(static level => level with { IsDescending = !level.IsDescending })],
    };

    public QueryBuilder Take(int count) => this with { Limit = Math.Min(count, Limit ?? count) };

    public QueryBuilder Skip(int count) =>
        this with { Offset = int.CreateSaturating((long)Offset + count), Limit = Limit is { } limit ? Math.Max(0, limit - count) : null };

    /// <summary>Replaces <see cref="Source"/> with the condition that an entry is one of its results.</summary>
    public QueryBuilder Within(Term isInSource) => this with { Filter = Term.And(isInSource, Filter), Source = null };

    /// <summary>Returns the query with rows that have only a key.</summary>
    public QueryBuilder KeysOnly() => this with { Output = QueryOutput.Fields, Selected = [] };

    public QueryBuilder Grouped(IReadOnlyList<Term> keys, IReadOnlyList<Term> aggregated) =>
        Unlimited() with { Output = QueryOutput.Groups, Order = [], Selected = keys, Aggregated = aggregated };

    /// <summary>Returns the query that the shards run, apart from <see cref="Source"/>.</summary>
    /// <exception cref="NotSupportedException">The query has far too many parts.</exception>
    public Query Build() => IsOversized() ? throw ExpressionLimits.TooLarge() : new(Filter)
    {
        KeyPrefix = Encoding.UTF8.GetBytes(KeyPrefix),
        KeySuffix = Encoding.UTF8.GetBytes(KeySuffix),
        Order = Order,
        Output = Output,
        Selected = Selected,
        Aggregated = Aggregated,
    };

    private bool IsOversized() => Term.AreOversized([Filter, .. Order.Select(static level => level.Term), .. Selected, .. Aggregated]);

    private QueryBuilder Unlimited() => (Offset, Limit) switch
    {
        (0, null) => this,
        _ when (Limit ?? Offset) > Term.MaxKeys => throw Refusal.Of(
            Limit is null ? $"Skip({Offset})" : $"Take({Limit})",
            $"other steps can follow it only for up to {Term.MaxKeys} results. Make it the last step"),
        _ => this with { Offset = 0, Limit = null, Source = this },
    };
}
