using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage.Json;
using Microsoft.EntityFrameworkCore.Storage.ValueConversion;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Serializes the properties whose types the default JSON contract cannot restore, such as IP addresses.</summary>
internal static class ColumnJson
{
    public static bool IsSupported(IProperty column) =>
        EntityJson.RoundTrips(column.ClrType) || ConversionOf(column) is not null || FormatOf(column) is not null;

    /// <summary>Returns a converter for a property's declared type. It throws for the values of a column that is not supported.</summary>
    public static JsonConverter CreateConverter(IProperty column, Type type) => (JsonConverter)(ConversionOf(column) is { } conversion
        ? Activator.CreateInstance(typeof(ConvertedColumn<>).MakeGenericType(type), conversion)
        : Activator.CreateInstance(typeof(ProviderColumn<>).MakeGenericType(type), column))!;

    private static ValueConverter? ConversionOf(IProperty column) =>
        column.GetTypeMapping().Converter is { } converter && EntityJson.RoundTrips(converter.ProviderClrType) ? converter : null;

    private static JsonValueReaderWriter? FormatOf(IProperty column) =>
        column.GetJsonValueReaderWriter() ?? column.GetTypeMapping().JsonValueReaderWriter;

    /// <summary>Writes a value object as the value of its column.</summary>
    private sealed class ConvertedColumn<T>(ValueConverter converter) : JsonConverter<T>
    {
        public override T? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            (T?)converter.ConvertFromProvider(JsonSerializer.Deserialize(ref reader, converter.ProviderClrType, options));

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            JsonSerializer.Serialize(writer, converter.ConvertToProvider(value), converter.ProviderClrType, options);
    }

    /// <summary>Writes a value as the database's provider would in a JSON column.</summary>
    private sealed class ProviderColumn<T>(IProperty column) : JsonConverter<T>
    {
        private JsonValueReaderWriter Format => field ??= FormatOf(column) ?? throw new NotSupportedException(
            $"{column.DeclaringType.ClrType.Name}.{column.Name} has a type that JSON cannot restore. "
            + "Add a [JsonConverter] to the property, or add [JsonIgnore] to leave its column unchanged.");

        public override T? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            (T)Format.FromJsonString(JsonElement.ParseValue(ref reader).GetRawText());

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => Format.ToJson(writer, value!);
    }
}
