using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Encodings.Web;
using System.Text.Json;
using Orleans.Storage;

namespace Grid.Server.Serving;

/// <summary>
/// Reads and writes the plain records of the cluster metadata in the JSON of Orleans' default serializer. That serializer needs
/// Newtonsoft.Json, which also loads the libraries for XML, data sets and type converters: about 7 MiB in every silo.
/// </summary>
/// <remarks>
/// A plain record has only settable public properties, each a number, Boolean, string, GUID, plain record or list of those. Its JSON has
/// its type and an ID, and omits default values. Thread-safe.
/// </remarks>
/// <param name="general">Returns Orleans' serializer, which handles all other types, such as the settings of keyspaces.</param>
internal sealed class MetadataSerializer(Func<IGrainStorageSerializer> general) : IGrainStorageSerializer
{
    private const string Values = "$values";

    private static readonly JsonWriterOptions WriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>The properties of each type that was seen, or null if it is not a plain record.</summary>
    private readonly ConcurrentDictionary<Type, PropertyInfo[]?> _records = new();

    public BinaryData Serialize<T>(T? input)
    {
        if (input is null || PropertiesOf(input.GetType()) is null)
            return general().Serialize(input);
        ArrayBufferWriter<byte> json = new();
        int lastId = 0;
        using (Utf8JsonWriter writer = new(json, WriterOptions))
            Write(writer, input, ref lastId);
        return new BinaryData(json.WrittenSpan.ToArray());
    }

    public T? Deserialize<T>(BinaryData input)
    {
        // Orleans writes a reference in place of an object that occurs twice.
        if (PropertiesOf(typeof(T)) is null || input.ToMemory().Span.IndexOf("\"$ref\""u8) >= 0)
            return general().Deserialize<T>(input);
        using JsonDocument document = JsonDocument.Parse(input.ToMemory());
        return (T?)Read(document.RootElement, typeof(T));
    }

    private static string NameOf(Type type) => ElementOf(type) is { } element
        ? $"{typeof(List<>).FullName}[[{NameOf(element)}]], {type.Assembly.GetName().Name}"
        : $"{type.FullName}, {type.Assembly.GetName().Name}";

    private static Type? ElementOf(Type type) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == typeof(List<>) ? type.GenericTypeArguments[0] : null;

    private static bool IsDefault(object? value) => value is null or 0 or 0L or false || Guid.Empty.Equals(value);

    private PropertyInfo[]? PropertiesOf(Type type) => _records.GetOrAdd(type, static (type, self) => self.FindProperties(type), this);

    private PropertyInfo[]? FindProperties(Type type)
    {
        bool isRecord = type is { IsSealed: true, IsGenericType: false } && type.BaseType == typeof(object)
            && type.IsDefined(typeof(GenerateSerializerAttribute)) && type.GetConstructor(Type.EmptyTypes) is not null;
        if (!isRecord || type.GetFields(BindingFlags.Public | BindingFlags.Instance).Length > 0)
            return null;
        PropertyInfo[] properties = type.GetProperties(BindingFlags.Public | BindingFlags.Instance);
        return properties.All(property => property.GetSetMethod() is not null && IsPlain(property.PropertyType)) ? properties : null;
    }

    private bool IsPlain(Type type) =>
        type == typeof(int) || type == typeof(long) || type == typeof(bool) || type == typeof(string) || type == typeof(Guid)
        || (ElementOf(type) is { } element ? IsPlain(element) : PropertiesOf(type) is not null);

    private void Write(Utf8JsonWriter writer, object? value, ref int lastId)
    {
        switch (value)
        {
            case null:
                writer.WriteNullValue();
                break;
            case int number:
                writer.WriteNumberValue(number);
                break;
            case long number:
                writer.WriteNumberValue(number);
                break;
            case bool flag:
                writer.WriteBooleanValue(flag);
                break;
            case string text:
                writer.WriteStringValue(text);
                break;
            case Guid id:
                writer.WriteStringValue(id);
                break;
            case IList list:
                WriteList(writer, list, ref lastId);
                break;
            default:
                WriteRecord(writer, value, ref lastId);
                break;
        }
    }

    private void WriteList(Utf8JsonWriter writer, IList list, ref int lastId)
    {
        writer.WriteStartObject();
        writer.WriteString("$type", NameOf(list.GetType()));
        writer.WriteStartArray(Values);
        foreach (object? element in list)
            Write(writer, element, ref lastId);
        writer.WriteEndArray();
        writer.WriteEndObject();
    }

    private void WriteRecord(Utf8JsonWriter writer, object record, ref int lastId)
    {
        writer.WriteStartObject();
        writer.WriteString("$id", $"{++lastId}");
        writer.WriteString("$type", NameOf(record.GetType()));
        foreach (PropertyInfo property in PropertiesOf(record.GetType())!)
        {
            object? value = property.GetValue(record);
            if (IsDefault(value))
                continue;
            writer.WritePropertyName(property.Name);
            Write(writer, value, ref lastId);
        }

        writer.WriteEndObject();
    }

    private object? Read(JsonElement json, Type type) => json.ValueKind switch
    {
        JsonValueKind.Null => null,
        _ when type == typeof(int) => json.GetInt32(),
        _ when type == typeof(long) => json.GetInt64(),
        _ when type == typeof(bool) => json.GetBoolean(),
        _ when type == typeof(string) => json.GetString(),
        _ when type == typeof(Guid) => json.GetGuid(),
        _ => ElementOf(type) is null ? ReadRecord(json, type) : ReadList(json, type),
    };

    private IList ReadList(JsonElement json, Type type)
    {
        var list = (IList)Activator.CreateInstance(type)!;
        foreach (JsonElement element in (json.ValueKind == JsonValueKind.Array ? json : json.GetProperty(Values)).EnumerateArray())
            list.Add(Read(element, ElementOf(type)!));
        return list;
    }

    /// <summary>A missing property keeps its initial value, and a property of a later version is ignored.</summary>
    private object ReadRecord(JsonElement json, Type type)
    {
        object record = Activator.CreateInstance(type)!;
        foreach (PropertyInfo property in PropertiesOf(type)!)
        {
            if (json.TryGetProperty(property.Name, out JsonElement value) && value.ValueKind != JsonValueKind.Null)
                property.SetValue(record, Read(value, property.PropertyType));
        }

        return record;
    }
}
