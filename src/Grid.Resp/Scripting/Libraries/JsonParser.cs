using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Implements <c>cjson.decode</c> for one document.</summary>
internal sealed class JsonParser(string json, JsonSettings settings)
{
    /// <summary>The characters that follow a backslash, in the order of <see cref="Escaped"/>.</summary>
    public const string Escapes = "\"\\/bfnrt";
    public const string Escaped = "\"\\/\b\f\n\r\t";

    private int _position;

    private ReadOnlySpan<char> Rest => json.AsSpan(_position);

    public LuaValue Parse()
    {
        LuaValue value = ReadValue(depth: 0);
        SkipWhitespace();
        return Rest.IsEmpty ? value : throw Expected("the end");
    }

    private static bool IsValidNumber(ReadOnlySpan<char> digits) =>
        digits is [>= '0' and <= '9', ..] and not ['0', 'x' or 'X' or (>= '0' and <= '9'), ..];

    private LuaValue ReadValue(int depth)
    {
        Sandbox.Current.Budget.Spend(8);
        if (Accept("{"))
            return ReadObject(Enter(depth));
        if (Accept("["))
            return ReadArray(Enter(depth));
        if (Accept("\""))
            return ReadString();
        if (Accept("true"))
            return true;
        if (Accept("false"))
            return false;
        if (Accept("null"))
            return JsonLibrary.Null;
        int length = 0;
        while (length < Rest.Length && (char.IsAsciiLetterOrDigit(Rest[length]) || Rest[length] is '+' or '-' or '.'))
            length++;
        bool isAllowed = Rest is not ['.', ..] && (settings.DecodesInvalidNumbers || IsValidNumber(Rest is ['-', ..] ? Rest[1..] : Rest));
        double number = (isAllowed ? LuaValues.TryParse(Rest[..length]) : null) ?? throw Expected("value");
        _position += length;
        return number;
    }

    private int Enter(int depth) => ++depth <= settings.DecodeDepth && RuntimeHelpers.TryEnsureSufficientExecutionStack()
        ? depth
        : throw ScriptError.At($"Found too many nested data structures ({depth}) at character {_position}");

    private LuaTable ReadObject(int depth)
    {
        LuaTable table = new();
        if (Accept("}"))
            return table;
        do
        {
            string name = Accept("\"") ? ReadString() : throw Expected("object key string");
            table[name] = Accept(":") ? ReadValue(depth) : throw Expected("colon");
        }
        while (Accept(","));
        return Accept("}") ? table : throw Expected("comma or object end");
    }

    private LuaTable ReadArray(int depth)
    {
        LuaTable table = new();
        if (Accept("]"))
            return table;
        int count = 0;
        do
            table[++count] = ReadValue(depth);
        while (Accept(","));
        return Accept("]") ? table : throw Expected("comma or array end");
    }

    private string ReadString()
    {
        TextBuilder text = new();
        while (Rest.IndexOfAny('"', '\\') is >= 0 and int stop)
        {
            text.Append(Rest[..stop]);
            _position += stop;
            if (Rest[0] == '"')
            {
                _position++;
                return text.ToString();
            }

            if (Rest is [_, char escape, ..] && Escapes.IndexOf(escape, StringComparison.Ordinal) is >= 0 and int known)
            {
                text.Append(Escaped[known]);
                _position += 2;
                continue;
            }

            char unit = ReadCodeUnit();
            Rune rune;
            if (!(char.IsHighSurrogate(unit) ? Rune.TryCreate(unit, ReadCodeUnit(), out rune) : Rune.TryCreate(unit, out rune)))
                throw Expected("value", "invalid unicode escape code");
            text.Append(Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(rune.ToString())));
        }

        _position = json.Length;
        throw Expected("value", "unexpected end of string");
    }

    private char ReadCodeUnit()
    {
        if (Rest is not ['\\', 'u', _, _, _, _, ..] || !ushort.TryParse(Rest[2..6], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ushort unit))
            throw Expected("value", "invalid escape code");
        _position += 6;
        return (char)unit;
    }

    private bool Accept(string token)
    {
        SkipWhitespace();
        bool isNext = Rest.StartsWith(token);
        _position += isNext ? token.Length : 0;
        return isNext;
    }

    private void SkipWhitespace() => _position = json.Length - Rest.TrimStart(" \t\r\n").Length;

    private ScriptError Expected(string what, string? found = null) =>
        ScriptError.At($"Expected {what} but found {found ?? (Rest.IsEmpty ? "T_END" : "invalid token")} at character {_position + 1}");
}
