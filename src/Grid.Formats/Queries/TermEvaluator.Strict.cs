namespace Grid.Formats.Queries;

/// <content>Fails where C# would throw, for the terms whose values are stored.</content>
internal sealed partial class TermEvaluator
{
    /// <summary>Whether a term fails instead of being null if C# would throw, or if a stored value has the wrong type.</summary>
    public bool IsStrict { get; init; }

    private static EvaluationException NullOperand() =>
        new("a computed value uses a string or a list that is null or too short. Test for that in the expression");

    private static EvaluationException WrongType(BoundTerm member) =>
        new($"'{member.Term.Field}' has a value that its type cannot hold. Use the type that it was written with");

    private static void CheckFunction(BoundTerm term, in QueryValue first, in QueryValue second, in QueryValue result)
    {
        if (term.Kind is >= TermKind.Length and <= TermKind.EndsWith && result.IsNull)
            throw NullOperand();
        if (term.Kind == TermKind.Substring && result.Bytes.IndexOf("\uFFFD"u8) >= 0 && first.Bytes.IndexOf("\uFFFD"u8) < 0)
            throw new EvaluationException("a computed string has half of a surrogate pair");
        NumberType type = (NumberType)term.Term.Argument & ~NumberType.Checked;
        if (term.Kind is < TermKind.Add or > TermKind.BitXor || type > NumberType.UInt64)
            return;

        // Another release may have stored a wider type, which the arithmetic would truncate.
        CheckOperand(term.Operands[0], first);
        CheckOperand(term.Operands[1], second);

        void CheckOperand(BoundTerm operand, QueryValue value)
        {
            if (operand.Kind == TermKind.Member && value.Kind is ValueKind.Integer or ValueKind.Decimal
                && !NumberFunctions.Fits(value.Decimal, type))
                throw WrongType(operand);
        }
    }

    private QueryValue ReadStrictly(BoundTerm member)
    {
        QueryField field = member.Term.Field!;
        int missing = Find(member, out QueryValue stored);
        QueryValue value = missing >= 0 ? DefaultOf(member, missing) : Read(member, stored);
        bool isUnreachable = missing < 0
            ? stored.IsNull
            : field.Path[missing].Kind == StepKind.Element || (value.IsNull && missing < field.Path.Count - 1);
        if (isUnreachable)
            throw new EvaluationException($"'{field}' is below a null, or beyond the end of a list. Test for that in the expression");
        if (missing >= 0 || stored.Bytes.SequenceEqual("null"u8))
            return value;
        bool hasOtherType = value.IsNull || (field.Type == FieldType.Number && value.IsFloatingPoint)
            || (field.Type == FieldType.Text && stored.Bytes is not [(byte)'"', ..]);
        return hasOtherType ? throw WrongType(member) : value;
    }

    private QueryValue LoopStrictly(BoundTerm loop) =>
        !SourceOf(loop).IsNull && Loop(loop, items: null) is { IsNull: false } result ? result : throw NullOperand();
}
