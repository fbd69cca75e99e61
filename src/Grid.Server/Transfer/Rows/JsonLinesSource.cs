using System.Buffers;
using System.Text.Json;
using Grid.Client.Serialization;

namespace Grid.Server.Transfer.Rows;

/// <summary>Reads a file with one JSON object on each line.</summary>
internal sealed class JsonLinesSource(Stream file, RowSettings settings) : IRowSource
{
    public static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };

    private const int MaxComparedMembers = 1000;
    private const int MaxComparedNameLength = 200;

    /// <summary>The first type of each member. It is undefined after a different one has been reported.</summary>
    private readonly Dictionary<string, (JsonValueKind Kind, long Line)> _types = [];
    private readonly List<string> _notes = [];
    private readonly ArrayBufferWriter<byte> _value = new();

    public IReadOnlyList<string> Notes => _notes;

    public IEnumerable<Row> Examine() => Read();

    public IEnumerable<Row> Read()
    {
        using RowText text = new(file, settings.Encoding);

        // Concatenated files each begin with their own byte order mark.
        while (text.ReadLine()?.TrimStart('\uFEFF') is { } line)
        {
            if (!string.IsNullOrWhiteSpace(line))
                yield return Parse(text.Line, line);
        }
    }

    private static string? TextOf(JsonElement row, string name) => row.TryGetProperty(name, out JsonElement text) ? text.GetString() : null;

    private Row Parse(long line, string json)
    {
        if (json.AsSpan().Trim() is not ['{', _, ..])
        {
            throw new RowException(line, $"expected a JSON object on one line, but found {RowException.Show(json)}. " +
                "To convert a JSON array, use: jq -c '.[]'");
        }

        try
        {
            using JsonDocument document = JsonDocument.Parse(json, Strict);
            JsonElement row = document.RootElement;
            string key = KeyOf(line, row);
            CompareTypes(line, row);
            return settings.IsExport
                ? ExportColumns.ToRow(line, key, ValueOf(row), TextOf(row, ExportColumns.Value), TextOf(row, ExportColumns.Expires))
                : new Row(line, key, ValueOf(row));
        }
        catch (Exception invalid) when (invalid is JsonException or InvalidOperationException)
        {
            throw new RowException(line, $"the JSON is not valid: {invalid.Message.Split([" LineNumber:", " Change the"], default)[0]}");
        }
    }

    /// <summary>Mixed types are valid JSON, but a query reads a value of the wrong type as null.</summary>
    private void CompareTypes(long line, JsonElement row)
    {
        foreach (JsonProperty member in row.EnumerateObject())
        {
            string name = member.Name;
            JsonValueKind kind = member.Value.ValueKind == JsonValueKind.False ? JsonValueKind.True : member.Value.ValueKind;
            if (kind == JsonValueKind.Null || name.Length > MaxComparedNameLength)
                continue;
            if (_types.TryGetValue(name, out (JsonValueKind Kind, long Line) first) && first.Kind != kind && first != default)
            {
                _notes.Add($"warning: {RowException.Show(name)} has another type in line {line} than in line {first.Line}.");
                _types[name] = default;
            }
            else if (_types.Count < MaxComparedMembers)
            {
                _types.TryAdd(name, (kind, line));
            }
        }
    }

    private ReadOnlyMemory<byte> ValueOf(JsonElement row)
    {
        _value.ResetWrittenCount();
        using (Utf8JsonWriter writer = new(_value, JsonSettings.Writer))
        {
            writer.WriteStartObject();
            foreach (JsonProperty member in row.EnumerateObject())
            {
                if (!settings.IsExport || !ExportColumns.Contains(member.Name))
                    member.WriteTo(writer);
            }

            writer.WriteEndObject();
        }

        return _value.WrittenMemory;
    }

    private string KeyOf(long line, JsonElement row)
    {
        if (!row.TryGetProperty(settings.KeyColumn, out JsonElement key))
        {
            key = row.EnumerateObject().Where(member => settings.IsKey(member.Name)).ToArray() is [JsonProperty only]
                ? only.Value
                : throw new RowException(line, settings.DescribeMissingKey(row.EnumerateObject().Select(static member => member.Name)));
        }

        if (key.ValueKind == JsonValueKind.String)
            return key.GetString()!;
        string text = key.GetRawText();
        return key.ValueKind == JsonValueKind.Number && CellText.IsInteger(text)
            ? text
            : throw new RowException(line, $"the key is {RowException.Show(text)}; expected a string or an integer.");
    }
}
