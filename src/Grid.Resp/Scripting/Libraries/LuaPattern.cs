using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Matches a Lua pattern against a string by backtracking, within the limits of the running script.</summary>
/// <param name="subject">The string.</param>
/// <param name="pattern">The pattern.</param>
/// <param name="canAnchor">Whether a leading <c>^</c> anchors the pattern.</param>
internal sealed class LuaPattern(string subject, string pattern, bool canAnchor = true)
{
    private const int NoMatch = -1;
    private const int MaxCaptures = 32;
    private const int MaxDepth = 200;
    private const int OpenCapture = -1;
    private const int PositionCapture = -2;

    private readonly ScriptBudget _budget = Sandbox.Current.Budget;
    private readonly List<(int Start, int Length)> _captures = [];

    public bool IsAnchored { get; } = canAnchor && pattern.StartsWith('^');

    /// <summary>The start of the last match.</summary>
    public int Start { get; private set; }

    /// <summary>The position after the last match.</summary>
    public int End { get; private set; }

    public bool HasCaptures => _captures.Count > 0;

    /// <summary>Finds the first match at or after a position.</summary>
    public bool Find(int from)
    {
        for (Start = from; Start <= subject.Length; Start++)
        {
            _captures.Clear();
            End = Match(Start, IsAnchored ? 1 : 0, depth: 0);
            if (End != NoMatch || IsAnchored)
                return End != NoMatch;
        }

        return false;
    }

    /// <summary>Returns the captures of the last match. Without any, the whole match counts as the first.</summary>
    public LuaValue[] Captures() => [.. Enumerable.Range(0, Math.Max(_captures.Count, 1)).Select(Capture)];

    public LuaValue Capture(int index)
    {
        (int start, int length) = index < _captures.Count ? _captures[index]
            : index == 0 ? (Start, End - Start)
            : throw ScriptError.At("invalid capture index");
        if (length == PositionCapture)
            return start + 1;
        _budget.Reserve(length == OpenCapture ? throw ScriptError.At("unfinished capture") : length);
        return subject.Substring(start, length);
    }

    /// <summary>Matches the pattern from <paramref name="p"/> against the subject from <paramref name="s"/>, and returns the end.</summary>
    private int Match(int s, int p, int depth)
    {
        if (++depth > MaxDepth)
            throw ScriptError.At("pattern too complex");
        while (s != NoMatch && p < pattern.Length)
        {
            _budget.Spend();
            switch (pattern.AsSpan(p))
            {
                case ['(', ')', ..]:
                    return Open(s, p + 2, PositionCapture, depth);
                case ['(', ..]:
                    return Open(s, p + 1, OpenCapture, depth);
                case [')', ..]:
                    return Close(s, p + 1, depth);
                case ['$']:
                    return s == subject.Length ? s : NoMatch;
                case ['%', 'b', char open, char close, ..]:
                    (s, p) = (Balanced(s, open, close), p + 4);
                    continue;
                case ['%', 'b', ..]:
                    throw ScriptError.At("unbalanced pattern");
                case ['%', 'f', '[', ..]:
                    ReadOnlySpan<char> set = ClassAt(p + 2);
                    bool isFrontier = !IsIn(s > 0 ? subject[s - 1] : '\0', set) && IsIn(s < subject.Length ? subject[s] : '\0', set);
                    (s, p) = (isFrontier ? s : NoMatch, p + 2 + set.Length);
                    continue;
                case ['%', 'f', ..]:
                    throw ScriptError.At("missing '[' after '%f' in pattern");
                case ['%', >= '0' and <= '9' and char digit, ..]:
                    (s, p) = (Repeated(s, digit - '1'), p + 2);
                    continue;
            }

            ReadOnlySpan<char> item = ClassAt(p);
            p += item.Length;
            switch (p < pattern.Length ? pattern[p] : '\0')
            {
                case '*':
                    return Longest(s, item, min: 0, int.MaxValue, p + 1, depth);
                case '+':
                    return Longest(s, item, min: 1, int.MaxValue, p + 1, depth);
                case '?':
                    return Longest(s, item, min: 0, max: 1, p + 1, depth);
                case '-':
                    return Shortest(s, item, p + 1, depth);
                default:
                    s = MatchesAt(s, item) ? s + 1 : NoMatch;
                    break;
            }
        }

        return s;
    }

    private int Longest(int s, ReadOnlySpan<char> item, int min, int max, int rest, int depth)
    {
        int count = 0;
        while (count < max && MatchesAt(s + count, item))
            count++;
        int end = NoMatch;
        for (; end == NoMatch && count >= min; count--)
            end = Match(s + count, rest, depth);
        return end;
    }

    private int Shortest(int s, ReadOnlySpan<char> item, int rest, int depth)
    {
        int end;
        while ((end = Match(s, rest, depth)) == NoMatch && MatchesAt(s, item))
            s++;
        return end;
    }

    private int Open(int s, int rest, int kind, int depth)
    {
        _captures.Add(_captures.Count < MaxCaptures ? (s, kind) : throw ScriptError.At("too many captures"));
        int end = Match(s, rest, depth);
        if (end == NoMatch)
            _captures.RemoveAt(_captures.Count - 1);
        return end;
    }

    private int Close(int s, int rest, int depth)
    {
        int index = _captures.FindLastIndex(static capture => capture.Length == OpenCapture);
        int start = index < 0 ? throw ScriptError.At("invalid pattern capture") : _captures[index].Start;
        _captures[index] = (start, s - start);
        int end = Match(s, rest, depth);
        if (end == NoMatch)
            _captures[index] = (start, OpenCapture);
        return end;
    }

    private int Balanced(int s, char open, char close)
    {
        if (s == subject.Length || subject[s] != open)
            return NoMatch;
        for (int level = 1; ++s < subject.Length;)
        {
            _budget.Spend();
            level += subject[s] == close ? -1 : subject[s] == open ? 1 : 0;
            if (level == 0)
                return s + 1;
        }

        return NoMatch;
    }

    private int Repeated(int s, int index)
    {
        if ((uint)index >= _captures.Count || _captures[index].Length == OpenCapture)
            throw ScriptError.At("invalid capture index");
        (int start, int length) = _captures[index];
        _budget.Spend(1 + (length / 16));
        return length >= 0 && subject.AsSpan(s).StartsWith(subject.AsSpan(start, length)) ? s + length : NoMatch;
    }

    /// <summary>Returns the part of the pattern that matches one character: a literal, a dot, an escape or a set.</summary>
    private ReadOnlySpan<char> ClassAt(int p)
    {
        if (pattern[p] == '%')
            return p + 1 < pattern.Length ? pattern.AsSpan(p, 2) : throw ScriptError.At("malformed pattern (ends with '%')");
        if (pattern[p] != '[')
            return pattern.AsSpan(p, 1);
        int first = pattern.AsSpan(p) is [_, '^', ..] ? p + 2 : p + 1;
        for (int i = first; i < pattern.Length; i += pattern[i] == '%' ? 2 : 1)
        {
            _budget.Spend();
            if (pattern[i] == ']' && i > first)
                return pattern.AsSpan(p, i - p + 1);
        }

        throw ScriptError.At("malformed pattern (missing ']')");
    }

    private bool MatchesAt(int s, ReadOnlySpan<char> item)
    {
        _budget.Spend(item.Length);
        return s < subject.Length && IsIn(subject[s], item);
    }

    private static bool IsIn(char c, ReadOnlySpan<char> item) => item switch
    {
        ['.'] => true,
        [char literal] => c == literal,
        ['%', char name] => IsInClass(c, name),
        [_, '^', .. var set, _] => !IsInSet(c, set),
        _ => IsInSet(c, item[1..^1]),
    };

    private static bool IsInSet(char c, ReadOnlySpan<char> set)
    {
        while (!set.IsEmpty)
        {
            (bool isMatch, int length) = set switch
            {
                ['%', char name, ..] => (IsInClass(c, name), 2),
                [char low, '-', char high, ..] => (c >= low && c <= high, 3),
                _ => (c == set[0], 1),
            };
            if (isMatch)
                return true;
            set = set[length..];
        }

        return false;
    }

    /// <summary>An uppercase name is the complement of its class, and any other character stands for itself.</summary>
    private static bool IsInClass(char c, char name)
    {
        bool? isMember = (char.IsAsciiLetter(name) ? (char)(name | 0x20) : '\0') switch
        {
            'a' => char.IsAsciiLetter(c),
            'c' => c is < ' ' or '\x7f',
            'd' => char.IsAsciiDigit(c),
            'l' => char.IsAsciiLetterLower(c),
            'p' => c is > ' ' and < '\x7f' && !char.IsAsciiLetterOrDigit(c),
            's' => c is ' ' or (>= '\t' and <= '\r'),
            'u' => char.IsAsciiLetterUpper(c),
            'w' => char.IsAsciiLetterOrDigit(c),
            'x' => char.IsAsciiHexDigit(c),
            'z' => c == 0,
            _ => null,
        };
        return isMember is { } member ? member != char.IsAsciiLetterUpper(name) : c == name;
    }
}
