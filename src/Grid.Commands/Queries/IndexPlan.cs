using Grid.Formats.Queries;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>The keys of the index items that can match a query. The query's filter is still evaluated for each of their entries.</summary>
/// <remarks>A plan depends only on the query, and on the index's definition and <see cref="SecondaryIndex.Rules"/>, so shards share it.</remarks>
/// <param name="Prefix">The ordered keys of the leading columns that the filter fixes.</param>
/// <param name="Keys">The keys of the items.</param>
internal sealed record IndexPlan(byte[] Prefix, KeyRanges Keys)
{
    /// <summary>Whether the rest of each item's key is its position in the query's order, inverted if that is descending.</summary>
    public bool IsSorted { get; init; }

    /// <summary>Whether the filter constrains a column.</summary>
    public bool IsNarrowed { get; init; }

    /// <summary>Whether the filter fixes every column.</summary>
    public bool IsFixed { get; init; }

    /// <summary>Whether an entry can have several of the items, because they are elements of its list.</summary>
    public bool RepeatsEntries { get; init; }

    /// <summary>
    /// Returns the plan for a query, or null if the index is useless or does not have an item for each matching entry.
    /// </summary>
    public static IndexPlan? For(Query query, SecondaryIndex index)
    {
        IReadOnlyList<Term> columns = index.Definition.Columns;
        byte[] prefix = [];
        int next = 0;
        for (; next < columns.Count && FixedKey(query.Filter, new IndexColumn(index, next), columns[next]) is { } key; next++)
            prefix = [.. prefix, .. key];

        // An entry whose list is empty has no item, so the filter must ask for an element.
        KeyRanges? narrowed = next < columns.Count
            ? new Narrowing(prefix, new IndexColumn(index, next)).Of(query.Filter, columns[next])
            : null;
        if (columns.Skip(narrowed is null ? next : next + 1).Any(static column => column.Kind == TermKind.Each))
            return null;
        bool isSorted = query.Order.Count == columns.Count - next && query.Order.Index().All(level =>
            level.Item.IsDescending == query.Order[0].IsDescending
            && new IndexColumn(index, next + level.Index) is var column && column.Agree(level.Item.Term, column.Term));
        return !isSorted && next == 0 && narrowed is null ? null : new IndexPlan(prefix, narrowed ?? AllWith(prefix))
        {
            IsSorted = isSorted,
            IsNarrowed = next > 0 || narrowed is not null,
            IsFixed = next == columns.Count,
            RepeatsEntries = next < columns.Count && columns[next].Kind == TermKind.Each,
        };
    }

    /// <summary>Returns the keys with a prefix, without those of unreadable entries.</summary>
    private static KeyRanges AllWith(byte[] prefix) =>
        new(prefix.Length > 0 ? KeyRanges.StartingWith(prefix) : (OrderedKey.Null.ToArray(), KeyRanges.Last));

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

    /// <summary>Finds the keys with a prefix whose next column can satisfy a condition.</summary>
    private sealed class Narrowing(byte[] prefix, IndexColumn column)
    {
        /// <summary>Returns null if the condition does not constrain the column.</summary>
        public KeyRanges? Of(Term condition, Term indexed) => condition.Kind switch
        {
            TermKind.And => OfAll(condition.Operands, indexed),
            TermKind.Or => OfAny(condition.Operands, indexed),
            _ when indexed.Kind == TermKind.Each =>
                AsksForElement(condition, column, indexed) ? Of(condition.Operands[1], indexed.Operands[2]) : null,
            TermKind.Not when condition.Operands[0] is { IsTest: true } test && column.Agree(test.Operands[0], indexed) =>
                AllWith(prefix).Except(OfTest(test)),
            _ => condition.IsTest && column.Covers(condition, indexed) ? OfTest(condition) : null,
        };

        /// <remarks>
        /// Two conditions on a list can be met by different elements, so only the first is used. The choice must not depend on the items,
        /// because a cursor continues in the same range.
        /// </remarks>
        private KeyRanges? OfAll(Term[] conditions, Term indexed) => conditions.Aggregate((KeyRanges?)null, (all, condition) =>
            all is null ? Of(condition, indexed) : indexed.Kind != TermKind.Each && Of(condition, indexed) is { } own ? all.Intersect(own) : all);

        private KeyRanges? OfAny(Term[] conditions, Term indexed) =>
            conditions.Aggregate((KeyRanges?)new KeyRanges(), (any, condition) => any is null ? null : Of(condition, indexed)?.Union(any));

        private KeyRanges OfTest(Term test)
        {
            if (test.Kind is TermKind.In or TermKind.KeyStartsWith)
                return new KeyRanges(test.Keys.Select(With));
            ((byte[] Start, byte[] End) values, (byte[] Start, byte[] End) equal) = (With([.. OrderedKey.AnyValue]), With(test.Keys[0]));
            return !OrderedKey.IsValue(test.Keys[0]) ? new KeyRanges() : new KeyRanges(test.Kind switch
            {
                TermKind.Less => (values.Start, equal.Start),
                TermKind.LessOrEqual => (values.Start, equal.End),
                TermKind.Greater => (equal.End, values.End),
                _ => (equal.Start, values.End),
            });
        }

        private (byte[] Start, byte[] End) With(byte[] key) => KeyRanges.StartingWith([.. prefix, .. key]);
    }
}
