using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Grid.Server.Configuration;

namespace Grid.Server.Installation;

/// <summary>The text of a settings file. Changing a value preserves the file's comments and layout. Immutable.</summary>
internal sealed class SettingsText
{
    public static readonly JsonSerializerOptions Readable =
        new() { WriteIndented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Dictionary<string, string?> _values;
    private readonly string _origin;

    /// <param name="text">The JSON.</param>
    /// <param name="origin">The name of the file, for messages.</param>
    /// <exception cref="CommandException">The text is not a JSON object.</exception>
    public SettingsText(string text, string origin)
    {
        Text = text;
        _origin = origin;
        try
        {
            _values = SettingsJson.Parse(Encoding.UTF8.GetBytes(text), isComplete: false);
        }
        catch (FormatException invalid)
        {
            throw new CommandException(ExitCode.Usage, $"{origin} cannot be read: {invalid.Message}.", invalid);
        }
    }

    public string Text { get; }

    /// <summary>Returns the value of a key such as <c>Grid:Replicas</c>, or null if the file omits it.</summary>
    public string? this[string key] => _values.GetValueOrDefault(key);

    public static SettingsText Read(string file) => new(File.ReadAllText(file), file);

    public string? ValueOrDefault(string key) => this[key] ?? SettingsCatalog.Find(key)?.DefaultText;

    /// <exception cref="CommandException">The value is not a number.</exception>
    public int NumberOf(string key) => int.TryParse(ValueOrDefault(key), CultureInfo.InvariantCulture, out int number)
        ? number
        : throw new CommandException(ExitCode.Usage, $"{key} is '{this[key]}' in {_origin}; expected a number.");

    /// <summary>Returns the keys whose values differ.</summary>
    public string[] DifferencesFrom(SettingsText other) =>
        [.. _values.Keys.Union(other._values.Keys, StringComparer.OrdinalIgnoreCase).Where(key => this[key] != other[key])];

    /// <summary>Returns the text with another value. Null selects the default.</summary>
    public SettingsText With(string key, string? value)
    {
        if (this[key] == value)
            return this;
        byte[] text = Encoding.UTF8.GetBytes(Text);
        (int start, int end, string replacement) = FindEdit(text, key, LiteralOf(key, value));
        return new SettingsText(Encoding.UTF8.GetString(text[..start]) + replacement + Encoding.UTF8.GetString(text[end..]), _origin);
    }

    private static string LiteralOf(string key, string? value)
    {
        bool isText = SettingsCatalog.Find(key)?.Type == typeof(string);
        bool isNumber = long.TryParse(value, CultureInfo.InvariantCulture, out long number) && Setting.Text(number) == value;
        return !isText && (isNumber || value is "true" or "false") ? value! : JsonSerializer.Serialize(value, Readable);
    }

    /// <summary>Replaces the key's value, or else inserts the key into the innermost object on its path.</summary>
    private static (int Start, int End, string Replacement) FindEdit(byte[] text, string key, string literal)
    {
        Utf8JsonReader reader = new(text, new JsonReaderOptions { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
        Stack<string> prefixes = new([""]);
        reader.Read();
        (int Start, int End, string Replacement) insertion = InsertionAt(reader, key, literal);
        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.EndObject)
            {
                prefixes.Pop();
                continue;
            }

            string path = prefixes.Peek() + reader.GetString();
            reader.Read();
            if (reader.TokenType == JsonTokenType.StartObject && key.StartsWith($"{path}:", StringComparison.OrdinalIgnoreCase))
            {
                prefixes.Push($"{path}:");
                insertion = InsertionAt(reader, key[(path.Length + 1)..], literal);
                continue;
            }

            int start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (path.Equals(key, StringComparison.OrdinalIgnoreCase))
                return (start, (int)reader.BytesConsumed, literal);
        }

        return insertion;
    }

    /// <summary>Takes a copy of a reader that is at the start of an object.</summary>
    private static (int Start, int End, string Replacement) InsertionAt(Utf8JsonReader reader, string key, string literal)
    {
        int position = (int)reader.BytesConsumed;
        string indent = new(' ', 2 * (reader.CurrentDepth + 1));
        reader.Read();
        string comma = reader.TokenType == JsonTokenType.EndObject ? "" : ",";
        return (position, position, $"\n{indent}{MemberOf(key.Split(':'), literal)}{comma}");
    }

    private static string MemberOf(string[] names, string literal) =>
        $"{JsonSerializer.Serialize(names[0], Readable)}: {(names.Length == 1 ? literal : $"{{ {MemberOf(names[1..], literal)} }}")}";
}
