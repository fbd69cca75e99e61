namespace Grid.Formats.Queries;

/// <summary>The operation of a <see cref="Term"/>. The numbers are stored in index definitions; add new ones at the end.</summary>
/// <remarks>Unless stated otherwise, the result is null if an operand is null. A condition that is null does not hold.</remarks>
internal enum TermKind : byte
{
    /// <summary>All operands hold. It is true without operands.</summary>
    And = 1,

    /// <summary>Any operand holds. It is false without operands.</summary>
    Or,

    /// <summary>The operand does not hold.</summary>
    Not,

    /// <summary>The operand's ordered key is one of the term's keys, which are sorted.</summary>
    In,

    /// <summary>The operand's ordered key is less than the term's. As in C#, an ordering comparison with null or NaN is false.</summary>
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,

    /// <summary>The operand's ordered key starts with the term's.</summary>
    KeyStartsWith,

    Constant,

    /// <summary>A field of a scope. Scope 0 is the entry, and scope n is the element of the nth enclosing loop.</summary>
    Member,

    /// <summary>The key of the entry or of a loop's dictionary element, read as the field's type.</summary>
    Key,

    /// <summary>The second operand if the first holds, and otherwise the third.</summary>
    If,

    /// <summary>The first operand, or the second if that is null.</summary>
    Coalesce,

    /// <summary>-1, 0 or 1 by the order of two values, in which null and then NaN come first.</summary>
    Compare,

    /// <summary>Like <see cref="Compare"/>, but null if a value is null or NaN.</summary>
    CompareValues,

    /// <summary>Sorts by all operands but the first, and is returned as the first.</summary>
    Ranked,

    /// <summary>Sorts in the reverse order of its operand.</summary>
    Descending,

    /// <summary>
    /// Whether an element passes. This and the next five kinds are loops, whose operands are an array or object, a filter and a selector. An
    /// array that is null has no elements.
    /// </summary>
    Any,
    Count,

    /// <summary>The checked sum of the selected values other than null, in a <see cref="NumberType"/>.</summary>
    Sum,
    Min,
    Max,

    /// <summary>Each selected value. It can only be a column of an index, or the selector of such a loop.</summary>
    Each,

    /// <summary>The argument of this and the next nine kinds is a <see cref="NumberType"/>.</summary>
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    BitAnd,
    BitOr,
    BitXor,
    Convert,

    /// <summary>Rounds to a number of digits with a <see cref="MidpointRounding"/>.</summary>
    Round,

    /// <summary>The number of UTF-16 code units.</summary>
    Length,
    Upper,
    Lower,
    TrimStart,
    TrimEnd,

    /// <summary>Joins two strings, of which null is empty.</summary>
    Concat,

    /// <summary>The UTF-16 code units from a start, of a length. It is null if they are out of range.</summary>
    Substring,

    /// <summary>The UTF-16 code unit at an index, as an integer.</summary>
    CharAt,
    IndexOf,
    Contains,
    StartsWith,
    EndsWith,

    /// <summary>The ticks of a duration, or the clock ticks of a time or instant.</summary>
    Ticks,

    /// <summary>The time, instant or duration that is like the first operand, but has the second as its <see cref="Ticks"/>.</summary>
    WithTicks,
    Date,
    Year,
    Month,
    Day,
    DayOfYear,
    AddMonths,

    /// <summary>Converts a time to an instant. Unless the time is in UTC, it is in the zone of the term's field.</summary>
    ToInstant,

    /// <summary>Converts an instant to a time in UTC.</summary>
    ToUtc,
}

/// <summary>The .NET type in which a term computes. The numbers are stored.</summary>
internal enum NumberType : byte
{
    SByte = 0,
    Byte,
    Int16,
    UInt16,
    Int32,
    UInt32,
    Int64,
    UInt64,
    Single,
    Double,
    Decimal,

    /// <summary>A flag that makes an integer overflow fail instead of wrapping around.</summary>
    Checked = 16,
}
