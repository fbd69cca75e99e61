using Grid.Formats.Queries;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Commands.Queries;

/// <summary>Decides which terms of a query one column of an index can answer, given the entries that the index has now.</summary>
/// <remarks>
/// A query and an index can read a member by different rules, for example if its default has changed since the index was created. They
/// still agree as long as no entry depends on the difference.
/// </remarks>
internal readonly struct IndexColumn(SecondaryIndex index, int number)
{
    /// <summary>Marks terms that differ in more than their rules.</summary>
    private const ReadingRules Unrelated = (ReadingRules)(-1);

    private readonly ReadingRules _rules = index.RulesOf(number);

    public Term Term => index.Definition.Columns[number];

    /// <summary>Returns whether a term has the value of a part of the column for every entry.</summary>
    public bool Agree(Term asked, Term indexed) => Difference(asked, indexed) is not Unrelated and var rules && (rules & _rules) == 0;

    /// <summary>Returns whether every entry that passes a test has a value in a part of the column that passes it too.</summary>
    public bool Covers(Term test, Term indexed)
    {
        Term asked = test.Operands[0];
        if (Difference(asked, indexed) is not (not Unrelated and var rules) || (rules & _rules & ~ReadingRules.Default) != 0)
            return false;

        // The entries that lack a member are irrelevant if its defaults fail the test.
        return (rules & _rules) == 0 || (asked.Kind == TermKind.Member && asked.Field!.Path.All(
            step => StoredScalar.DefaultOf(asked.Field, step) is { } value && !test.HoldsFor(OrderedKey.Of(value))));
    }

    /// <summary>Returns whether the column has the elements of every list that a loop enumerates.</summary>
    public bool Enumerates(Term loop, Term each) =>
        loop.IsOverObject == each.IsOverObject && loop.Operands[0] is var list
            && Difference(list, each.Operands[0]) is not Unrelated and var rules
        && (rules & _rules & ~(list.Field?.Path.All(IsEmptyByDefault) == true ? ReadingRules.Default : ReadingRules.None)) == 0;

    private static bool IsEmptyByDefault(PathStep step) => step.Missing < MissingValue.Json || step.DefaultJson is "[]" or "{}";

    private static ReadingRules Difference(Term asked, Term indexed)
    {
        if (!asked.HasSameOperationAs(indexed))
            return Unrelated;
        ReadingRules rules = asked.Field is null ? ReadingRules.None
            : asked.Kind == TermKind.Member ? Difference(asked.Field, indexed.Field!)
            : asked.Field.Equals(indexed.Field) ? ReadingRules.None : Unrelated;
        for (int i = 0; i < asked.Operands.Length; i++)
            rules |= Difference(asked.Operands[i], indexed.Operands[i]);
        return rules;
    }

    private static ReadingRules Difference(QueryField asked, QueryField indexed)
    {
        if (asked.Path.Count != indexed.Path.Count)
            return Unrelated;
        ReadingRules rules = (asked.Type == indexed.Type ? ReadingRules.None : RoundingOf(asked.Type) | RoundingOf(indexed.Type))
            | (Equals(asked.Zone, indexed.Zone) ? ReadingRules.None : ReadingRules.Zone)
            | (asked.EnumNames.SequenceEqual(indexed.EnumNames) ? ReadingRules.None : ReadingRules.EnumNames);
        for (int i = 0; i < asked.Path.Count; i++)
        {
            (PathStep own, PathStep other) = (asked.Path[i], indexed.Path[i]);
            rules |= (own.Kind, other.Kind) switch
            {
                (StepKind.Member, StepKind.Member) when own.Name.Equals(other.Name, StringComparison.OrdinalIgnoreCase) => ReadingRules.None,
                _ when own.Name != other.Name => Unrelated,
                (StepKind.ExactMember, StepKind.Member) => ReadingRules.Case,
                _ => own.Kind == other.Kind ? ReadingRules.None : Unrelated,
            };
            if ((own.Missing, own.DefaultJson) != (other.Missing, other.DefaultJson) || asked.Type != indexed.Type)
                rules |= ReadingRules.Default;
        }

        return rules;
    }

    private static ReadingRules RoundingOf(FieldType type) => type switch
    {
        FieldType.Number => ReadingRules.None,
        FieldType.Double => ReadingRules.DoubleRounding,
        FieldType.Single => ReadingRules.SingleRounding,
        _ => Unrelated,
    };
}
