namespace Grid.Formats.Queries;

/// <summary>An immutable expression on an entry. Filters, orders, groups, aggregates and the columns of indexes are all terms.</summary>
internal sealed record Term(TermKind Kind, params Term[] Operands)
{
    public const int MaxNodes = 4096;
    public const int MaxDepth = 64;
    public const int MaxKeys = 10_000;

    public static Term True { get; } = new(TermKind.And);

    public static Term False { get; } = new(TermKind.Or);

    public static Term Null { get; } = Constant(default);

    /// <summary>The scope of a member or key, or the <see cref="NumberType"/> of a computation.</summary>
    public int Argument { get; init; }

    /// <summary>Whether a loop enumerates the members of an object instead of the elements of an array.</summary>
    public bool IsOverObject { get; init; }

    /// <summary>The ordered keys of a test.</summary>
    public byte[][] Keys { get; init; } = [];

    public QueryField? Field { get; init; }

    public QueryValue Value { get; init; }

    /// <summary>Whether the term compares the ordered key of its operand with <see cref="Keys"/>.</summary>
    public bool IsTest => Kind is >= TermKind.In and <= TermKind.KeyStartsWith;

    public bool IsLoop => Kind is >= TermKind.Any and <= TermKind.Each;

    /// <summary>The terms that must all hold for this one to hold.</summary>
    public Term[] Conjuncts => Kind == TermKind.And ? Operands : [this];

    public static Term Constant(QueryValue value) => new(TermKind.Constant) { Value = value };

    public static Term Member(QueryField field, int scope = 0) => new(TermKind.Member) { Field = field, Argument = scope };

    public static Term Key(FieldType type, int scope = 0) => new(TermKind.Key) { Field = QueryField.Of(type), Argument = scope };

    public static Term Not(Term condition) => new(TermKind.Not, condition);

    public static Term And(params Term[] operands) => Combine(TermKind.And, operands);

    public static Term Or(params Term[] operands) => Combine(TermKind.Or, operands);

    /// <summary>Creates a conjunction or disjunction. Nested operands of the same kind are flattened.</summary>
    public static Term Combine(TermKind kind, params Term[] operands) =>
        operands.SelectMany(operand => operand.Kind == kind ? operand.Operands : [operand]).ToArray() switch
        {
            [{ Kind: <= TermKind.KeyStartsWith or TermKind.Any } single] => single,
            var all => new Term(kind, all),
        };

    public static Term Test(TermKind kind, Term operand, params byte[][] keys) =>
        new(kind, operand) { Keys = [.. keys.Order(ByteOrder.Instance)] };

    public static Term IsNull(Term operand) => Test(TermKind.In, operand, OrderedKey.Null.ToArray());

    public static Term Compute(TermKind kind, NumberType type, params Term[] operands) => new(kind, operands) { Argument = (int)type };

    /// <summary>Returns whether terms are too large to encode. The exact limits are checked on their encoding.</summary>
    /// <remarks>Terms can share operands, so their size can be exponential in the work of translating them.</remarks>
    public static bool AreOversized(Term[] terms)
    {
        const int MaxParts = 16 * MaxNodes;
        Stack<Term> open = new(terms);
        for (int parts = 0; parts < MaxParts && open.TryPop(out Term? term); parts++)
        {
            foreach (Term operand in term.Operands)
                open.Push(operand);
        }

        return open.Count > 0;
    }

    /// <summary>Returns whether a test holds for a value with an ordered key.</summary>
    public bool HoldsFor(ReadOnlySpan<byte> key) => Kind switch
    {
        TermKind.In => IsListed(key),
        TermKind.KeyStartsWith => key.StartsWith(Keys[0]),
        _ when !OrderedKey.IsValue(key) || !OrderedKey.IsValue(Keys[0]) => false,
        TermKind.Less => key.SequenceCompareTo(Keys[0]) < 0,
        TermKind.LessOrEqual => key.SequenceCompareTo(Keys[0]) <= 0,
        TermKind.Greater => key.SequenceCompareTo(Keys[0]) > 0,
        _ => key.SequenceCompareTo(Keys[0]) >= 0,
    };

    /// <summary>Returns whether the terms are equal apart from their operands and fields.</summary>
    public bool HasSameOperationAs(Term other) =>
        (Kind, Argument, IsOverObject, Operands.Length) == (other.Kind, other.Argument, other.IsOverObject, other.Operands.Length)
        && Value.IsIdenticalTo(other.Value) && Keys.SequenceEqual(other.Keys, ByteOrder.Instance);

    public bool Equals(Term? other) =>
        other is not null && HasSameOperationAs(other) && Equals(Field, other.Field) && Operands.SequenceEqual(other.Operands);

    public override int GetHashCode() => HashCode.Combine(Kind, Field, Operands.FirstOrDefault());

    /// <summary>Returns the term as it appears in the name of an index, such as <c>lines[].sku</c> or <c>lower(customer)</c>.</summary>
    public override string ToString() => Kind switch
    {
        TermKind.Constant => Value.ToString(),
        TermKind.Member => Field!.ToString(),
        TermKind.Key => "$key",
        TermKind.Each => $"{Operands[0]}[{(Operands[1].Equals(True) ? "" : Operands[1])}].{Operands[2]}".TrimEnd('.'),
        _ => $"{Kind.ToString().ToLowerInvariant()}({string.Join<object>(' ', [.. Operands, .. Keys.Select(Convert.ToHexString)])})",
    };

    private bool IsListed(ReadOnlySpan<byte> key)
    {
        for (int low = 0, high = Keys.Length; low < high;)
        {
            int middle = (low + high) >>> 1, order = key.SequenceCompareTo(Keys[middle]);
            if (order == 0)
                return true;
            (low, high) = order > 0 ? (middle + 1, high) : (low, middle);
        }

        return false;
    }
}
