using System.Text;
using System.Text.Json.Serialization.Metadata;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Queries;

namespace Grid.Client.Queries;

/// <summary>Presents the entries that a query returns as JSON.</summary>
internal static class RowJson
{
    /// <summary>Returns a string entry's value, or a hash as an object whose members are its fields.</summary>
    /// <param name="row">A row with a whole value.</param>
    /// <param name="contract">The type that determines which fields are not text, or null to treat all of them as text.</param>
    public static byte[] Of(QueryRow row, JsonTypeInfo? contract)
    {
        if (row.Type != EntryType.Hash)
            return row.Body;
        PooledBuffer json = PooledBuffer.Rent(2 * row.Body.Length);
        for (SpanReader reader = new(row.Body); reader.Remaining > 0;)
        {
            Item field = Item.Read(ref reader);
            string name = Encoding.UTF8.GetString(field.Key);
            Type? type = contract?.ElementType ?? contract?.Properties.FirstOrDefault(property => property.Name == name)?.PropertyType;
            json.WriteByte(json.Length == 0 ? (byte)'{' : (byte)',');
            StoredScalar.WriteQuoted(json, field.Key);
            json.WriteByte((byte)':');
            if (type is not null && type != typeof(string) && StoredScalar.IsJson(field.Value, FieldType.Json))
                json.Write(field.Value);
            else
                StoredScalar.WriteQuoted(json, field.Value);
        }

        byte[] bytes = [.. json.Span, (byte)'}'];
        json.Release();
        return bytes;
    }
}
