using System.Text;

namespace Grid.Formats.Operations;

/// <summary>
/// The prefix rules of one keyspace. A rule such as <c>bull:{}:</c> has a prefix and a delimiter. In a key with that prefix, the bytes
/// up to the next delimiter or the end of the key act as its hash tag, unless the key has a real one.
/// </summary>
/// <remarks>Immutable. The mapping is part of the data format and never changes.</remarks>
internal sealed record PrefixRules
{
    /// <summary>Keeps the keys of each BullMQ queue together. BullMQ forbids colons in the names of queues.</summary>
    public const string BullMq = "bull:{}:";

    public const int MaxRules = 8;
    public const int MaxPrefixBytes = 128;

    private const string Placeholder = "{}";
    private const char Separator = ' ';

    private readonly (byte[] Prefix, byte Delimiter)[] _rules;

    private PrefixRules(string text)
    {
        Text = text;
        _rules = [.. Split(text).Select(static rule => (Encoding.UTF8.GetBytes(PrefixOf(rule)), (byte)rule[^1]))];
    }

    /// <summary>The stored and transmitted form: the rules in ordinal order, separated by spaces.</summary>
    public string Text { get; }

    /// <summary>The first byte of each prefix.</summary>
    public IEnumerable<byte> FirstBytes => _rules.Select(static rule => rule.Prefix[0]);

    /// <summary>Returns the rules of a valid <see cref="Text"/>, or null if it has none.</summary>
    public static PrefixRules? Parse(string? text) => string.IsNullOrEmpty(text) ? null : new(text);

    /// <summary>Returns the single rules of a <see cref="Text"/>.</summary>
    public static string[] Split(string? text) => text?.Split(Separator, StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <summary>Returns the <see cref="Text"/> of some rules, without validating them.</summary>
    public static string Join(IEnumerable<string> rules) => string.Join(Separator, rules.Distinct().Order(StringComparer.Ordinal));

    /// <summary>Returns a clause that describes why a text is invalid, or null.</summary>
    public static string? FindProblem(string text) => FindProblem(Split(text));

    /// <summary>Returns a clause that describes why some rules are invalid, or null.</summary>
    public static string? FindProblem(string[] rules)
    {
        if (rules.Length > MaxRules)
            return $"a keyspace can have at most {MaxRules} prefix rules";
        if (Array.Find(rules, static rule => !IsValid(rule)) is { } invalid)
        {
            return $"'{invalid}' is not a prefix rule; write a prefix of up to {MaxPrefixBytes} bytes, then {Placeholder}, and then one " +
                $"ASCII character as the delimiter, without spaces or other braces, as in {BullMq}";
        }

        for (int i = 0; i < rules.Length; i++)
        {
            for (int j = 0; j < rules.Length; j++)
            {
                if (i != j && PrefixOf(rules[j]).StartsWith(PrefixOf(rules[i]), StringComparison.Ordinal))
                    return $"the prefix rules '{rules[i]}' and '{rules[j]}' can match the same key; keep one of them";
            }
        }

        return null;
    }

    /// <summary>Gets the part of a key that a rule makes its tag, and returns whether a rule applies. That part has no tag.</summary>
    public bool TryMatch(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> segment)
    {
        foreach ((byte[] prefix, byte delimiter) in _rules)
        {
            if (!key.StartsWith(prefix))
                continue;
            ReadOnlySpan<byte> rest = key[prefix.Length..];
            int length = rest.IndexOf(delimiter);
            segment = length < 0 ? rest : rest[..length];
            return !segment.IsEmpty && !HashTag.TryGet(key, out _);
        }

        segment = default;
        return false;
    }

    public bool Equals(PrefixRules? other) => Text == other?.Text;

    public override int GetHashCode() => Text.GetHashCode(StringComparison.Ordinal);

    public override string ToString() => Text;

    private static string PrefixOf(string rule) => rule[..^(Placeholder.Length + 1)];

    private static bool IsValid(string rule)
    {
        if (rule.Length < Placeholder.Length + 2 || !rule.AsSpan(..^1).EndsWith(Placeholder))
            return false;
        string prefix = PrefixOf(rule);
        bool isPlain = prefix.Append(rule[^1])
            .All(static c => c is not ('{' or '}' or Separator) && !char.IsControl(c) && !char.IsSurrogate(c));
        return isPlain && char.IsAscii(rule[^1]) && Encoding.UTF8.GetByteCount(prefix) <= MaxPrefixBytes;
    }
}
