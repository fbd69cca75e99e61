using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Grid.Server.Configuration;

/// <summary>Flattens a JSON configuration into keys and values, and reports errors with line numbers.</summary>
internal ref struct SettingsJson
{
    private const char Replacement = '\uFFFD';

    private readonly ReadOnlySpan<byte> _text;
    private readonly bool _isComplete;
    private readonly Dictionary<string, string?> _values = new(StringComparer.OrdinalIgnoreCase);
    private Utf8JsonReader _reader;

    private SettingsJson(ReadOnlySpan<byte> text, bool isComplete)
    {
        _text = text;
        _isComplete = isComplete;
        _reader = new Utf8JsonReader(text, new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
    }

    /// <summary>Reads all keys.</summary>
    /// <param name="text">The file contents in UTF-8.</param>
    /// <param name="isComplete">False if invalid bytes were replaced with U+FFFD. That is harmless in a comment but an error in a
    /// setting.</param>
    /// <exception cref="FormatException">The text is not a JSON object. The message has no trailing period.</exception>
    public static Dictionary<string, string?> Parse(ReadOnlySpan<byte> text, bool isComplete = true)
    {
        if (text.Trim(" \t\r\n"u8).IsEmpty)
            throw new FormatException("it is empty; write {} to use the defaults");
        SettingsJson json = new(text, isComplete);
        try
        {
            json.ReadAll();
        }
        catch (JsonException malformed)
        {
            throw new FormatException(json.Explain(malformed), malformed);
        }

        return json._values;
    }

    private void ReadAll()
    {
        _reader.Read();
        if (_reader.TokenType != JsonTokenType.StartObject)
            throw new FormatException(
                $"it contains {Name(_reader.TokenType)} instead of an object with sections, such as {{ \"Grid\": {{ \"ShardCount\": 64 }} " +
                $"}}");
        ReadObject("");

        // Detects trailing content after the closing brace.
        _reader.Read();
    }

    private void ReadObject(string path)
    {
        bool isEmpty = true;
        while (_reader.Read() && _reader.TokenType != JsonTokenType.EndObject)
        {
            isEmpty = false;
            string name = Text();
            _reader.Read();
            ReadValue(path.Length == 0 ? name : $"{path}:{name}");
        }

        if (isEmpty && path.Length > 0)
            _values.TryAdd(path, null);
    }

    private void ReadValue(string path)
    {
        switch (_reader.TokenType)
        {
            case JsonTokenType.StartObject:
                ReadObject(path);
                break;
            case JsonTokenType.StartArray:
                int index = 0;
                while (_reader.Read() && _reader.TokenType != JsonTokenType.EndArray)
                    ReadValue(string.Create(CultureInfo.InvariantCulture, $"{path}:{index++}"));
                if (index == 0)
                    _values.TryAdd(path, null);
                break;
            case JsonTokenType.Null:
                break;
            default:
                if (!_values.TryAdd(path, Text()))
                    throw new FormatException($"line {LineAt(_reader.TokenStartIndex)} sets {path} a second time; remove one of them");
                break;
        }
    }

    private readonly string Text()
    {
        switch (_reader.TokenType)
        {
            case JsonTokenType.True:
                return bool.TrueString;
            case JsonTokenType.False:
                return bool.FalseString;
            case JsonTokenType.Number:
                return Encoding.UTF8.GetString(_reader.ValueSpan);
            default:
                string text = _reader.GetString()!;
                if (!_isComplete && text.Contains(Replacement, StringComparison.Ordinal))
                    throw new FormatException(
                        $"line {LineAt(_reader.TokenStartIndex)} contains invalid UTF-8 (\"{text}\"). The file may use a Windows code page " +
                        $"(\"ANSI\"); save it as UTF-8");
                return text;
        }
    }

    private readonly string Explain(JsonException malformed)
    {
        int line = (int)(malformed.LineNumber ?? 0);
        int at = 0;
        for (int i = 0; i < line && _text[at..].IndexOf((byte)'\n') is >= 0 and int end; i++)
            at += end + 1;
        at = (int)Math.Min(_text.Length, at + (malformed.BytePositionInLine ?? 0));
        return _text[at..].Trim(" \t\r\n"u8).IsEmpty && _reader.CurrentDepth > 0
            ? $"it ends unexpectedly in line {line + 1}. A closing brace or quotation mark is missing, or the file is truncated"
            : $"line {line + 1} is not valid JSON: {malformed.Message.Split(" LineNumber:")[0].TrimEnd('.')}";
    }

    private readonly int LineAt(long position) => _text[..(int)position].Count((byte)'\n') + 1;

    private static string Name(JsonTokenType type) => type switch
    {
        JsonTokenType.StartArray => "an array",
        JsonTokenType.Null => "null",
        JsonTokenType.Number => "a number",
        JsonTokenType.String => "a string",
        _ => "a single value",
    };
}
