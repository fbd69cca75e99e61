using Grid.Client.Queries.Model;
using Newtonsoft.Json;

namespace Grid.OrleansProviders;

/// <summary>Applies the converter of a member to its type, whether or not the converter claims that type.</summary>
internal sealed class AttachedConverter(JsonConverter inner, Type type) : JsonConverter
{
    public override bool CanRead => inner.CanRead;

    public override bool CanWrite => inner.CanWrite;

    public override bool CanConvert(Type objectType) => objectType.NonNullable() == type.NonNullable();

    public override object? ReadJson(JsonReader reader, Type objectType, object? existingValue, JsonSerializer serializer) =>
        inner.ReadJson(reader, objectType, existingValue, serializer);

    public override void WriteJson(JsonWriter writer, object? value, JsonSerializer serializer) =>
        inner.WriteJson(writer, value, serializer);
}
