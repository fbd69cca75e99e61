using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq.Expressions;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Linq;

/// <summary>Translates the members of <see cref="string"/>. Each method returns null for an expression of another kind.</summary>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal static class Strings
{
    public static Term? Text(this Translator translator, MemberExpression access) =>
        access.Member.DeclaringType == typeof(string) && access.Member.Name == nameof(string.Length)
            ? new Term(TermKind.Length, translator.Value(access.Expression!))
            : null;

    public static Term? Text(this Translator translator, BinaryExpression node) =>
        node is { NodeType: ExpressionType.Add, Method.Name: nameof(string.Concat) } ? translator.Concat([node.Left, node.Right]) : null;

    public static Term? Text(this Translator translator, MethodCallExpression call)
    {
        Expression[] operands = Translator.OperandsOf(call);
        switch (call.Method.Name, operands)
        {
            case ("IsNullOrEmpty", [var text]):
                return translator.IsOneOf(text, [null, ""], ignoresCase: false);
            case ("IsNullOrWhiteSpace", [var text]):
                return Term.Test(
                    TermKind.In, new Term(TermKind.TrimStart, translator.Value(text)), [.. OrderedKey.Null], OrderedKey.Of(QueryValue.Of("")));
            case ("Equals", [var left, var right, var comparison]):
                return translator.Equal(left, right, translator.IgnoresCase(call, [comparison], StringComparison.Ordinal));
            case ("StartsWith" or "EndsWith" or "Contains" or "IndexOf", [var text, var part, .. var rest]):
                return translator.Search(call, text, part, rest);
            case ("ToUpper" or "ToLower" or "ToUpperInvariant" or "ToLowerInvariant", [var text, .. var culture]):
                CultureInfo? used = call.Method.Name.EndsWith("Invariant", StringComparison.Ordinal) ? CultureInfo.InvariantCulture
                    : culture is not [var given] ? CultureInfo.CurrentCulture
                    : translator.IsConstant(given) ? (CultureInfo?)Constants.Evaluate(given) ?? CultureInfo.CurrentCulture : null;
                return used?.TextInfo.ToUpper('i') == 'I'
                    ? new Term(call.Method.Name[2] == 'U' ? TermKind.Upper : TermKind.Lower, translator.Value(text))
                    : throw Refusal.Of(call, "the shards change case as the invariant culture does. Use ToUpperInvariant or ToLowerInvariant");
            case ("Trim", [var text]):
                return new Term(TermKind.TrimEnd, new Term(TermKind.TrimStart, translator.Value(text)));
            case ("TrimStart" or "TrimEnd", [var text]):
                return new Term(call.Method.Name == "TrimStart" ? TermKind.TrimStart : TermKind.TrimEnd, translator.Value(text));
            case ("Substring" or "get_Chars", [var text, var start, .. var length]):
                (Term whole, Term from) = (translator.Value(text), translator.Value(start));
                return new Term(TermKind.Substring, whole, from, length is [var count] ? translator.Value(count)
                    : call.Type == typeof(char) ? Numbers.Integer(1)
                    : Term.Compute(TermKind.Subtract, NumberType.Int32, new Term(TermKind.Length, whole), from));
            case ("Concat", [_, _, ..]):
                return translator.Concat(operands);
            case ("ToString", [var text]):
                return translator.Value(text);
            default:
                return null;
        }
    }

    /// <summary>Returns whether a call ignores case, given its arguments after the strings and what it does without any.</summary>
    public static bool IgnoresCase(this Translator translator, MethodCallExpression call, Expression[] options, StringComparison implied)
    {
        StringComparison? comparison = options switch
        {
            [] => implied,
            [var option] when translator.IsConstant(option) => Constants.Evaluate(option) as StringComparison?,
            _ => null,
        };
        return (comparison is { } known ? Comparers.IgnoresCase(known) : null) ?? throw Refusal.Of(
            call,
            "the shards compare strings by their ordinal values. Use an overload with only StringComparison.Ordinal or OrdinalIgnoreCase");
    }

    private static Term? Concat(this Translator translator, Expression[] parts) =>
        parts.All(static part => Translator.Unconverted(part).Type is var type && (type == typeof(string) || type == typeof(char)))
            ? parts.Select(translator.Value).Aggregate(static (left, right) => new Term(TermKind.Concat, left, right))
            : null;

    private static Term Search(this Translator translator, MethodCallExpression call, Expression text, Expression part, Expression[] options)
    {
        TermKind kind = Enum.Parse<TermKind>(call.Method.Name);
        bool ignoresCase = translator.IgnoresCase(call, options, StringComparison.Ordinal);
        (Term whole, Term sought) =
            (Comparisons.Folded(translator.Value(text), ignoresCase), Comparisons.Folded(translator.Value(part), ignoresCase));
        return (kind, sought.Kind) switch
        {
            (_, TermKind.Constant) when sought.Value.IsNull => throw Refusal.Of(part, "it is null. Test the variable for null first"),
            (TermKind.StartsWith, TermKind.Constant) => Term.Test(TermKind.KeyStartsWith, whole, OrderedKey.Of(sought.Value)[..^1]),
            _ => new Term(kind, whole, sought),
        };
    }
}
