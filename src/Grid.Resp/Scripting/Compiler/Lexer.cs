using System.Text;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Compiler;

/// <summary>A token.</summary>
/// <param name="Kind">The text of a keyword or symbol, or one of the constants of this type.</param>
/// <param name="Value">The value of a name, string or number.</param>
/// <param name="Start">The position of its first character.</param>
/// <param name="End">The position after its last character.</param>
/// <param name="Line">The line on which it ends.</param>
internal readonly record struct Token(string Kind, LuaValue Value, int Start, int End, int Line)
{
    public const string Name = "<name>";
    public const string String = "<string>";
    public const string Number = "<number>";
    public const string EndOfSource = "<eof>";
}

/// <summary>Splits Lua 5.1 source into tokens. Its methods throw <see cref="FormatException"/> for invalid source.</summary>
internal sealed class Lexer(string source, string chunkName)
{
    private const int MaxQuotedLength = 80;
    private const string Escapes = "abfnrtv";
    private const string Escaped = "\a\b\f\n\r\t\v";

    private static readonly HashSet<string>.AlternateLookup<ReadOnlySpan<char>> Reserved = new HashSet<string>(
        ("and break do else elseif end false for function if in local nil not or repeat return then true until while " +
            "... .. == ~= <= >= + - * / % ^ # < > = ( ) { } [ ] ; : , .").Split(' '),
        StringComparer.Ordinal).GetAlternateLookup<ReadOnlySpan<char>>();

    private Token? _ahead;
    private int _position;
    private int _start;
    private int _line = 1;

    public string ChunkName => chunkName;

    public ReadOnlySpan<char> Source => source;

    public Token Current { get; private set; }

    /// <summary>The line of the last token that was consumed.</summary>
    public int PreviousLine { get; private set; }

    public Token Ahead => _ahead ??= Scan();

    /// <summary>Consumes the current token and returns it.</summary>
    public Token Advance()
    {
        Token consumed = Current;
        (PreviousLine, Current, _ahead) = (consumed.Line, Ahead, null);
        return consumed;
    }

    public bool Accept(string kind)
    {
        if (Current.Kind != kind)
            return false;
        Advance();
        return true;
    }

    public Token Expect(string kind) => Current.Kind == kind ? Advance() : throw Error($"'{kind}' expected");

    /// <summary>Consumes the token that closes another.</summary>
    public void ExpectClosing(string kind, Token opening)
    {
        if (Current.Kind != kind && Current.Line != opening.Line)
            throw Error($"'{kind}' expected (to close '{opening.Kind}' at line {opening.Line})");
        Expect(kind);
    }

    public FormatException Error(string problem) => Error(problem, Current.Line, source.AsSpan(Current.Start..Current.End));

    private FormatException Error(string problem, int line, ReadOnlySpan<char> near) =>
        new($"{chunkName}:{line}: {problem} near '{(near.IsEmpty ? Token.EndOfSource : near[..Math.Min(near.Length, MaxQuotedLength)])}'");

    private FormatException Malformed(string problem) => Error(problem, _line, source.AsSpan(_start.._position));

    private FormatException Unfinished(string what) => Error($"unfinished {what}", _line, []);

    private char Peek(int offset = 0) => _position + offset < source.Length ? source[_position + offset] : '\0';

    private Token Scan()
    {
        SkipBlanks();
        _start = _position;
        (string kind, LuaValue value) = Peek() switch
        {
            _ when _position == source.Length => (Token.EndOfSource, LuaValue.Nil),
            '"' or '\'' => (Token.String, ReadString()),
            '[' when LongBracketLevel() is { } level => (Token.String, ReadLongString(level, "long string")),
            var c when char.IsAsciiDigit(c) || (c == '.' && char.IsAsciiDigit(Peek(1))) => (Token.Number, ReadNumber()),
            var c when char.IsAsciiLetter(c) || c == '_' => ReadWord(),
            _ => (ReadSymbol(), LuaValue.Nil),
        };
        return new Token(kind, value, _start, _position, _line);
    }

    private void SkipBlanks()
    {
        while (true)
        {
            if (Peek() is ' ' or '\t' or '\v' or '\f')
            {
                _position++;
            }
            else if (Peek() == '-' && Peek(1) == '-')
            {
                _position += 2;
                if (LongBracketLevel() is { } level)
                    ReadLongString(level, "long comment");
                else
                    _position = source.AsSpan(_position).IndexOfAny('\n', '\r') is >= 0 and int end ? _position + end : source.Length;
            }
            else if (!AcceptLineBreak())
            {
                return;
            }
        }
    }

    private bool AcceptLineBreak()
    {
        if (Peek() is not ('\n' or '\r'))
            return false;
        _position += Peek(1) is '\n' or '\r' && Peek(1) != Peek() ? 2 : 1;
        _line++;
        return true;
    }

    private (string Kind, LuaValue Value) ReadWord()
    {
        SkipWord();
        ReadOnlySpan<char> word = source.AsSpan(_start.._position);
        return Reserved.TryGetValue(word, out string? keyword) ? (keyword, LuaValue.Nil) : (Token.Name, word.ToString());
    }

    private void SkipWord()
    {
        while (char.IsAsciiLetterOrDigit(Peek()) || Peek() == '_')
            _position++;
    }

    private string ReadSymbol()
    {
        for (int length = Math.Min(3, source.Length - _position); length > 0; length--)
        {
            if (!Reserved.TryGetValue(source.AsSpan(_position, length), out string? symbol))
                continue;
            _position += length;
            return symbol;
        }

        _position++;
        throw Malformed("unexpected symbol");
    }

    private double ReadNumber()
    {
        while (char.IsAsciiDigit(Peek()) || Peek() == '.')
            _position++;
        if (Peek() is 'e' or 'E' && Peek(1) is '+' or '-')
            _position += 2;
        SkipWord();
        return LuaValues.TryParse(source.AsSpan(_start.._position)) ?? throw Malformed("malformed number");
    }

    private string ReadString()
    {
        char quote = source[_position++];
        StringBuilder text = new();
        while (_position < source.Length)
        {
            if (Peek() is '\n' or '\r')
                throw Malformed("unfinished string");
            char c = source[_position++];
            if (c == quote)
                return text.ToString();
            text.Append(c == '\\' && _position < source.Length ? ReadEscape() : c);
        }

        throw Unfinished("string");
    }

    /// <summary>A character without a special meaning stands for itself.</summary>
    private char ReadEscape()
    {
        if (AcceptLineBreak())
            return '\n';
        if (!char.IsAsciiDigit(Peek()))
            return Escapes.IndexOf(source[_position++], StringComparison.Ordinal) is >= 0 and int known ? Escaped[known] : Peek(-1);
        int code = 0;
        for (int digits = 0; digits < 3 && char.IsAsciiDigit(Peek()); digits++)
            code = (10 * code) + source[_position++] - '0';
        return code <= byte.MaxValue ? (char)code : throw Malformed("escape sequence too large");
    }

    /// <summary>Returns the number of equals signs if an opening long bracket, such as <c>[==[</c>, is next.</summary>
    private int? LongBracketLevel() => Peek() == '[' && CountEqualsSigns() is var level && Peek(level + 1) == '[' ? level : null;

    private int CountEqualsSigns()
    {
        int count = 0;
        while (Peek(count + 1) == '=')
            count++;
        return count;
    }

    private string ReadLongString(int level, string what)
    {
        _position += level + 2;
        AcceptLineBreak();
        StringBuilder text = new();
        while (Peek() != ']' || CountEqualsSigns() != level || Peek(level + 1) != ']')
            text.Append(_position == source.Length ? throw Unfinished(what) : AcceptLineBreak() ? '\n' : source[_position++]);
        _position += level + 2;
        return text.ToString();
    }
}
