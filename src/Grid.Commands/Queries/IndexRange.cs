using Grid.Formats.Queries;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>The items of an index that can match a query. The query's filter is still evaluated for each of their entries.</summary>
/// <param name="Index">The index.</param>
/// <param name="Prefix">The ordered keys of the leading columns that the filter fixes.</param>
/// <param name="Items">The items.</param>
internal sealed record IndexRange(SecondaryIndex Index, byte[] Prefix, Ranks Items)
{
    public long Count { get; } = Items.Count;

    /// <summary>Whether the rest of each item's key is its position in the query's order, inverted if that is descending.</summary>
    public bool IsSorted { get; init; }

    /// <summary>Whether the filter constrains a column.</summary>
    public bool IsNarrowed { get; init; }

    /// <summary>Whether an entry can have several of the items, because they are elements of its list.</summary>
    public bool RepeatsEntries { get; init; }

    /// <summary>
    /// Returns the range that a query needs, or null if the index is useless or does not have an item for each matching entry.
    /// </summary>
    public static IndexRange? For(Query query, SecondaryIndex index)
    {
        IReadOnlyList<Term> columns = index.Definition.Columns;
        byte[] prefix = [];
        int next = 0;
        for (; next < columns.Count && FixedKey(query.Filter, new IndexColumn(index, next), columns[next]) is { } key; next++)
            prefix = [.. prefix, .. key];

        // An entry whose list is empty has no item, so the filter must ask for an element.
        Ranks? narrowed = next < columns.Count
            ? new Narrowing(index, prefix, new IndexColumn(index, next)).Of(query.Filter, columns[next])
            : null;
        if (columns.Skip(narrowed is null ? next : next + 1).Any(static column => column.Kind == TermKind.Each))
            return null;
        bool isSorted = query.Order.Count == columns.Count - next && query.Order.Index().All(level =>
            level.Item.IsDescending == query.Order[0].IsDescending
            && new IndexColumn(index, next + level.Index) is var column && column.Agree(level.Item.Term, column.Term));
        return !isSorted && next == 0 && narrowed is null ? null : new IndexRange(index, prefix, narrowed ?? new Ranks(AllWith(index, prefix)))
        {
            IsSorted = isSorted,
            IsNarrowed = next > 0 || narrowed is not null,
            RepeatsEntries = next < columns.Count && columns[next].Kind == TermKind.Each,
        };
    }

    /// <summary>Returns the items with a prefix, without those of unreadable entries.</summary>
    private static (long Start, long End) AllWith(SecondaryIndex index, byte[] prefix) =>
        prefix.Length > 0 ? Ranks.StartingWith(index, prefix) : (index.RankOf(OrderedKey.Null), index.Count);

    /// <summary>Returns the key that a part of a column has for every entry that passes a condition, or null.</summary>
    private static byte[]? FixedKey(Term condition, IndexColumn column, Term indexed)
    {
        foreach (Term test in condition.Conjuncts)
        {
            if (indexed.Kind != TermKind.Each && test is { Kind: TermKind.In, Keys: [var key] } && column.Covers(test, indexed))
                return key;
            if (AsksForElement(test, column, indexed) && FixedKey(test.Operands[1], column, indexed.Operands[2]) is { } element)
                return element;
        }

        return null;
    }

    /// <summary>Returns whether a condition holds only for entries with an element that a list column includes.</summary>
    private static bool AsksForElement(Term condition, IndexColumn column, Term indexed) =>
        condition.Kind == TermKind.Any && indexed.Kind == TermKind.Each && column.Enumerates(condition, indexed)
        && indexed.Operands[1].Conjuncts.All(required => condition.Operands[1].Conjuncts.Any(asked => column.Agree(asked, required)));

    /// <summary>Finds the items with a prefix whose next column can satisfy a condition.</summary>
    private sealed class Narrowing(SecondaryIndex index, byte[] prefix, IndexColumn column)
    {
        /// <summary>Returns null if the condition does not constrain the column.</summary>
        public Ranks? Of(Term condition, Term indexed) => condition.Kind switch
        {
            TermKind.And => OfAll(condition.Operands, indexed),
            TermKind.Or => OfAny(condition.Operands, indexed),
            _ when indexed.Kind == TermKind.Each =>
                AsksForElement(condition, column, indexed) ? Of(condition.Operands[1], indexed.Operands[2]) : null,
            TermKind.Not when condition.Operands[0] is { IsTest: true } test && column.Agree(test.Operands[0], indexed) =>
                new Ranks(AllWith(index, prefix)).Except(OfTest(test)),
            _ => condition.IsTest && column.Covers(condition, indexed) ? OfTest(condition) : null,
        };

        /// <remarks>Two conditions on a list can be met by different elements, so only one of them can be used.</remarks>
        private Ranks? OfAll(Term[] conditions, Term indexed) =>
            conditions.Aggregate((Ranks?)null, (all, condition) => Of(condition, indexed) switch
        {
            null => all,
            var own when all is null => own,
            var own when indexed.Kind == TermKind.Each => own.Count < all.Count ? own : all,
            var own => all.Intersect(own),
        });

        private Ranks? OfAny(Term[] conditions, Term indexed) =>
            conditions.Aggregate((Ranks?)new Ranks(), (any, condition) => any is null ? null : Of(condition, indexed)?.Union(any));

        private Ranks OfTest(Term test)
        {
            if (test.Kind is TermKind.In or TermKind.KeyStartsWith)
                return new Ranks(test.Keys.Select(With));
            ((long Start, long End) values, (long Start, long End) equal) = (With([.. OrderedKey.AnyValue]), With(test.Keys[0]));
            return !OrderedKey.IsValue(test.Keys[0]) ? new Ranks() : new Ranks(test.Kind switch
            {
                TermKind.Less => (values.Start, equal.Start),
                TermKind.LessOrEqual => (values.Start, equal.End),
                TermKind.Greater => (equal.End, values.End),
                _ => (equal.Start, values.End),
            });
        }

        private (long Start, long End) With(byte[] key) => Ranks.StartingWith(index, [.. prefix, .. key]);
    }
}
