using System.Globalization;
using System.Text;
using System.Text.Json;
using Grid.Client;
using Grid.Formats.Collections;

namespace Grid.Admin.Data;

/// <summary>Converts entries to the rows of the table of results.</summary>
internal sealed class ResultRows(IKeyspace keyspace, CancellationToken token)
{
    private const int MaxMembers = 24;

    /// <summary>Returns a row with only the entry's key, type, size and expiry.</summary>
    public async Task<FoundKey> MeasureAsync(StoredEntry entry)
    {
        ShownBytes name = ShownBytes.Of(entry.Key);
        string type = entry.Type == EntryType.SortedSet ? "zset" : entry.Type.ToString().ToLowerInvariant();
        return new FoundKey(entry.Key, name.Text, type, name.Format == ValueFormat.Binary)
        {
            Bytes = entry.Type == EntryType.String ? entry.Value.Length : await new EntryCommands(keyspace, entry.Key, token).MeasureAsync(),
            ExpiresAt = entry.ExpiresAt,
        };
    }

    /// <summary>Returns a row with the start of the entry's contents.</summary>
    public async Task<FoundKey> DescribeAsync(StoredEntry entry)
    {
        FoundKey row = await MeasureAsync(entry);
        if (entry.Type == EntryType.String)
        {
            ShownBytes value = Preview(entry.Value.Span);
            return row with { Value = value, Members = value.Format == ValueFormat.Json ? MembersOf(entry.Value.Span) : null };
        }

        EntryCommands collection = new(keyspace, entry.Key, token);
        try
        {
            Reply? fields = entry.Type == EntryType.Hash ? (await collection.ReadAsync("GRID.ITEMS", entry.Key, "hash", MaxMembers)).Items[1] : null;
            return row with { Length = await collection.CountAsync(row.Type), Members = fields?.Items.Chunk(2).Select(MemberOf).ToList() };
        }
        catch (GridWrongTypeException)
        {
            // The entry was replaced after it was found.
            return row;
        }
    }

    private static ShownBytes Preview(ReadOnlySpan<byte> value) => ShownBytes.Of(value, ShownBytes.MaxPreviewBytes);

    private static ShownMember MemberOf(Reply[] field)
    {
        ShownBytes value = Preview(field[1].Bytes);
        const NumberStyles Plain = NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint;

        // A query reads a field as text, so it cannot sort by the other formats.
        string kind = value.Format is ValueFormat.Binary or ValueFormat.Decimal or ValueFormat.Json ? "other"
            : decimal.TryParse(value.Text, Plain, CultureInfo.InvariantCulture, out _) ? "number"
            : "text";
        return new ShownMember(Preview(field[0].Bytes).Text, value.Text, kind);
    }

    /// <summary>Returns the first members of valid JSON, or null if it is not an object.</summary>
    private static List<ShownMember>? MembersOf(ReadOnlySpan<byte> json)
    {
        Utf8JsonReader reader = new(json);
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
            return null;
        List<ShownMember> members = [];
        while (members.Count < MaxMembers && reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            string name = StringOf(in reader);
            reader.Read();
            (JsonTokenType type, int start) = (reader.TokenType, (int)reader.TokenStartIndex);
            reader.Skip();
            string text = type == JsonTokenType.String ? StringOf(in reader) : Preview(json[start..(int)reader.BytesConsumed]).Text;
            members.Add(new ShownMember(name, text, type switch
            {
                JsonTokenType.String => "text",
                JsonTokenType.Number => "number",
                JsonTokenType.True or JsonTokenType.False => "boolean",
                JsonTokenType.Null => "null",
                _ => "other",
            }));
        }

        return members;
    }

    private static string StringOf(in Utf8JsonReader reader)
    {
        try
        {
            return Preview(reader.ValueIsEscaped ? Encoding.UTF8.GetBytes(reader.GetString()!) : reader.ValueSpan).Text;
        }
        catch (InvalidOperationException)
        {
            // The string has an unpaired surrogate, so it keeps its escapes.
            return Preview(reader.ValueSpan).Text;
        }
    }
}
