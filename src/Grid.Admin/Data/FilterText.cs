using System.Text;
using System.Text.RegularExpressions;
using Grid.Client.Queries.Linq;
using Grid.Formats.Queries;

namespace Grid.Admin.Data;

/// <summary>Parses the filters that people type, such as <c>customer = 'ada' and total &gt; 100</c>. The literal gives a member its type.</summary>
internal sealed partial class FilterText
{
    private const int MaxDepth = 32;

    private static readonly Dictionary<string, FieldType> Types = Enum.GetValues<FieldType>()
        .Where(static type => type is > FieldType.Json and <= FieldType.Guid)
        .ToDictionary(static type => type.ToString().ToLowerInvariant(), StringComparer.OrdinalIgnoreCase);

    private readonly Queue<Match> _tokens;
    private int _depth;

    private FilterText(string text) => _tokens = new Queue<Match>(Token().Matches(text));

    /// <summary>Parses a filter. An empty one matches every entry.</summary>
    /// <exception cref="FormatException">The filter is invalid.</exception>
    public static Term Parse(string text)
    {
        FilterText parser = new(text);
        Term condition = parser._tokens.Count == 0 ? Term.True : parser.ParseAll(TermKind.Or);
        return parser._tokens.Count == 0 ? condition : throw parser.Expected("'and', 'or' or the end");
    }

    /// <summary>Parses a member for an order or index: a path, and optionally <c>:TYPE</c>.</summary>
    /// <exception cref="FormatException">The member is invalid.</exception>
    public static (string Path, FieldType? Type) ParseMember(string text)
    {
        string[] parts = text.Split(':', 2);
        FieldType type = default;
        return !parts[0].Replace("[]", "", StringComparison.Ordinal).Split('.').Contains("")
            && (parts.Length == 1 || Types.TryGetValue(parts[1], out type))
            ? (parts[0], parts.Length == 1 ? null : type)
            : throw new FormatException(
                $"'{text}' is not a member. Write a path and optionally a type, as in address.zip:number. " +
                $"The types are {string.Join(", ", Types.Keys)}.");
    }

    /// <summary>Like <see cref="ParseMember"/>, for a member that must have one value.</summary>
    public static (string Path, FieldType? Type) ParseOrder(string text) => text.Contains("[]", StringComparison.Ordinal)
        ? throw new FormatException($"'{text}' stands for the elements of an array, which cannot be sorted by. Name a member with one value.")
        : ParseMember(text);

    /// <summary>Returns the term for a path of names with dots between them, in which <c>[]</c> stands for each element of an array.</summary>
    public static Term MemberAt(string path, FieldType type, int scope = 0)
    {
        string[] parts = path.Split("[]", 2);
        Term member =
            Term.Member(QueryField.Of(parts.Length == 1 ? type : FieldType.Json, parts[0].Length == 0 ? [] : parts[0].Split('.')), scope);
        return parts.Length == 1 ? member
            : scope == MaxDepth ? throw new FormatException($"The member is nested more than {MaxDepth} deep.")
            : new Term(TermKind.Each, member, Term.True, MemberAt(parts[1].TrimStart('.'), type, scope + 1));
    }

    private static byte[] KeyOf(FieldType type, string text) => QueryParts.Encode(key =>
    {
        ReadingRules rules = default;
        if (type != FieldType.Number || !OrderedKey.TryWriteNumber(key, Encoding.UTF8.GetBytes(text)))
            OrderedKey.Write(key, StoredScalar.Read(QueryField.Of(type), QueryValue.Of(text), new Scratch(), ref rules));
    });

    [GeneratedRegex("""(?<type>[a-zA-Z]*)(?:'(?<text>(?:[^']|'')*)'|"(?<text>(?:[^"]|"")*)")|[<>!=]=|[^\s<>!=(),'"]+|\S""")]
    private static partial Regex Token();

    private Term ParseAll(TermKind kind)
    {
        List<Term> operands = [];
        do
            operands.Add(kind == TermKind.Or ? ParseAll(TermKind.And) : ParseOne());
        while (Take(kind == TermKind.Or ? "or" : "and"));
        return operands.Count == 1 ? operands[0] : Term.Combine(kind, [.. operands]);
    }

    private Term ParseOne()
    {
        if (++_depth > MaxDepth)
            throw new FormatException($"The filter is nested more than {MaxDepth} deep.");
        Term condition = Take("not") ? Term.Not(ParseOne()) : Take("(") ? Close(ParseAll(TermKind.Or)) : ParseTest();
        _depth--;
        return condition;
    }

    private Term ParseTest()
    {
        if (!_tokens.TryPeek(out Match? member) || !(char.IsLetter(member.Value[0]) || member.Value[0] is '_' or '$') || member.Groups["text"].Success)
            throw Expected("a member");
        string path = _tokens.Dequeue().Value;
        if (Take("in"))
        {
            List<Term> tests = [];
            for (bool hasMore = Take("(") ? true : throw Expected("'('"); hasMore; hasMore = Take(","))
                tests.Add(Test(TermKind.In, path));
            return Close(Comparisons.AnyOf(tests));
        }

        return Take("=") || Take("==") ? Test(TermKind.In, path)
            : Take("!=") ? Term.Not(Test(TermKind.In, path))
            : Take("<") ? Test(TermKind.Less, path)
            : Take("<=") ? Test(TermKind.LessOrEqual, path)
            : Take(">") ? Test(TermKind.Greater, path)
            : Take(">=") ? Test(TermKind.GreaterOrEqual, path)
            : Take("contains") ? Test(TermKind.In, path + "[]")
            : Take("startswith") ? Test(TermKind.KeyStartsWith, path)
            : throw Expected("=, !=, <, <=, >, >=, in, contains or startswith");
    }

    /// <summary>Reads a literal, and returns the test of a member against it.</summary>
    private Term Test(TermKind kind, string path)
    {
        const string Literal = "a value, such as 'text', 12.5, true, null or time'2026-01-31'";
        Match token = _tokens.TryPeek(out Match? next) ? next : throw Expected(Literal);
        (FieldType type, string? text) = (token.Groups["text"].Success, token.Value.ToUpperInvariant()) switch
        {
            (true, _) => (
                token.Groups["type"].Length == 0 ? FieldType.Text : Types.TryGetValue(token.Groups["type"].Value, out FieldType named) ? named : throw Expected(Literal),
                token.Groups["text"].Value.Replace(new string(token.Value[^1], 2), token.Value[^1..], StringComparison.Ordinal)),
            (_, "NULL") => (FieldType.Json, null),
            (_, "TRUE" or "FALSE") => (FieldType.Boolean, token.Value),
            _ => (FieldType.Number, token.Value),
        };
        byte[] key = text is null ? [.. OrderedKey.Null] : KeyOf(type, text);
        if (text is not null && !OrderedKey.IsValue(key))
            throw Expected(Literal);
        if (kind == TermKind.KeyStartsWith && type != FieldType.Text)
            throw Expected("text in quotes");
        _tokens.Dequeue();
        return TestOf(MemberAt(path, type));

        Term TestOf(Term member) => member is { Kind: TermKind.Each, Operands: [var list, _, var element] }
            ? new Term(TermKind.Any, list, TestOf(element), Term.True)
            : Term.Test(kind, member, kind == TermKind.KeyStartsWith ? key[..^1] : key);
    }

    private Term Close(Term condition) => Take(")") ? condition : throw Expected("')'");

    private bool Take(string word) =>
        _tokens.TryPeek(out Match? token) && token.Value.Equals(word, StringComparison.OrdinalIgnoreCase) && _tokens.TryDequeue(out _);

    private FormatException Expected(string expected) => new(_tokens.TryPeek(out Match? found)
        ? $"The filter has {found.Value} at character {found.Index + 1}, where it needs {expected}."
        : $"The filter ends where it needs {expected}.");
}
