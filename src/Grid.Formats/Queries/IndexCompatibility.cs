namespace Grid.Formats.Queries;

/// <summary>Compares the definitions that two releases of an application's type give one index.</summary>
internal static class IndexCompatibility
{
    /// <summary>Returns whether two indexes differ at most in defaults, in the names of enum values and in the types of numbers.</summary>
    public static bool HasSameMembersAs(this IndexDefinition index, IndexDefinition other) => AllFields(index, other, AreSameMember);

    /// <summary>Returns whether an index distinguishes all stored values that another one does, so that it can stand in for it.</summary>
    public static bool CanServeAs(this IndexDefinition index, IndexDefinition other) => AllFields(index, other, static (own, asked) =>
        AreSameMember(own, asked) && PrecisionOf(own.Type) >= PrecisionOf(asked.Type) && !asked.EnumNames.Except(own.EnumNames).Any());

    private static bool AllFields(IndexDefinition index, IndexDefinition other, Func<QueryField, QueryField, bool> agree)
    {
        return index.Columns.Count == other.Columns.Count && index.Columns.Zip(other.Columns).All(Agree);

        bool Agree((Term Own, Term Other) terms) => terms.Own.HasSameOperationAs(terms.Other)
            && (terms is ({ Field: { } own }, { Field: { } asked }) ? agree(own, asked) : terms.Own.Field == terms.Other.Field)
            && terms.Own.Operands.Zip(terms.Other.Operands).All(Agree);
    }

    private static bool AreSameMember(QueryField own, QueryField other) =>
        (own.Type == other.Type || (PrecisionOf(own.Type) > 0 && PrecisionOf(other.Type) > 0))
        && Equals(own.Zone, other.Zone)
        && own.Path.Select(static step => (step.Name, step.Kind)).SequenceEqual(other.Path.Select(static step => (step.Name, step.Kind)));

    /// <summary>Ranks the types of numbers. Returns 0 for other types.</summary>
    private static int PrecisionOf(FieldType type) => type switch
    {
        FieldType.Single => 1,
        FieldType.Double => 2,
        FieldType.Number => 3,
        _ => 0,
    };
}
