using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Globalization;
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
/// A plain record has only settable public properties, each a number, Boolean, enum, string, GUID, time span or plain record, or a list
/// or a dictionary by name of those. Its JSON has its type and an ID, and omits default values. Thread-safe.
/// </remarks>
/// <param name="general">Returns Orleans' serializer, which handles all other types.</param>
internal sealed class MetadataSerializer(Func<IGrainStorageSerializer> general) : IGrainStorageSerializer
{
    private const string IdName = "$id";
    private const string TypeName = "$type";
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

    private static string NameOf(Type type)
    {
        string arguments = string.Join(',', type.GenericTypeArguments.Select(static argument => $"[{NameOf(argument)}]"));
        string? name = type.IsGenericType ? $"{type.GetGenericTypeDefinition().FullName}[{arguments}]" : type.FullName;
        return $"{name}, {type.Assembly.GetName().Name}";
    }

    /// <summary>Returns the type of a list's elements, or null if the type is not a list.</summary>
    private static Type? ElementOf(Type type) =>
        IsMadeFrom(type, typeof(List<>)) || IsMadeFrom(type, typeof(IReadOnlyList<>)) ? type.GenericTypeArguments[0] : null;

    /// <summary>Returns the type of a dictionary's values, or null if the type is not a dictionary by name.</summary>
    private static Type? ValueOf(Type type) =>
        IsMadeFrom(type, typeof(Dictionary<,>)) && type.GenericTypeArguments[0] == typeof(string) ? type.GenericTypeArguments[1] : null;

    private static bool IsMadeFrom(Type type, Type definition) => type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    private static bool IsScalar(Type type) =>
        type == typeof(int) || type == typeof(long) || type == typeof(ulong) || type == typeof(bool) || type == typeof(string)
        || type == typeof(Guid) || type == typeof(TimeSpan) || (type.IsEnum && type.GetEnumUnderlyingType() == typeof(int));

    private static bool IsDefault(object? value, Type type) =>
        value is null || (type.IsValueType && value.Equals(Activator.CreateInstance(type)));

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

    private bool IsPlain(Type type) => (Nullable.GetUnderlyingType(type) ?? ElementOf(type) ?? ValueOf(type)) is { } inner
        ? IsPlain(inner)
        : IsScalar(type) || PropertiesOf(type) is not null;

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
            case ulong number:
                writer.WriteNumberValue(number);
                break;
            case Enum choice:
                writer.WriteNumberValue(Convert.ToInt32(choice, CultureInfo.InvariantCulture));
                break;
            case TimeSpan time:
                writer.WriteStringValue(time.ToString());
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
            case IDictionary dictionary:
                WriteDictionary(writer, dictionary, ref lastId);
                break;
            case IEnumerable list:
                WriteList(writer, list, ref lastId);
                break;
            default:
                WriteRecord(writer, value, ref lastId);
                break;
        }
    }

    private void WriteList(Utf8JsonWriter writer, IEnumerable list, ref int lastId)
    {
        writer.WriteStartObject();
        writer.WriteString(TypeName, NameOf(list.GetType()));
        writer.WriteStartArray(Values);
        foreach (object? element in list)
            Write(writer, element, ref lastId);
        writer.WriteEndArray();
        writer.WriteEndObject();
    }

    private static void StartObject(Utf8JsonWriter writer, Type type, int id)
    {
        writer.WriteStartObject();
        writer.WriteString(IdName, id.ToString(CultureInfo.InvariantCulture));
        writer.WriteString(TypeName, NameOf(type));
    }

    private void WriteDictionary(Utf8JsonWriter writer, IDictionary dictionary, ref int lastId)
    {
        StartObject(writer, dictionary.GetType(), ++lastId);
        foreach (DictionaryEntry entry in dictionary)
        {
            writer.WritePropertyName((string)entry.Key);
            Write(writer, entry.Value, ref lastId);
        }

        writer.WriteEndObject();
    }

    private void WriteRecord(Utf8JsonWriter writer, object record, ref int lastId)
    {
        StartObject(writer, record.GetType(), ++lastId);
        foreach (PropertyInfo property in PropertiesOf(record.GetType())!)
        {
            object? value = property.GetValue(record);
            if (IsDefault(value, property.PropertyType))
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
        _ when type == typeof(ulong) => json.GetUInt64(),
        _ when type == typeof(TimeSpan) => TimeSpan.Parse(json.GetString()!, CultureInfo.InvariantCulture),
        _ when type.IsEnum => Enum.ToObject(type, json.GetInt32()),
        _ when type == typeof(bool) => json.GetBoolean(),
        _ when type == typeof(string) => json.GetString(),
        _ when type == typeof(Guid) => json.GetGuid(),
        _ when Nullable.GetUnderlyingType(type) is { } inner => Read(json, inner),
        _ when ElementOf(type) is { } elementType => ReadList(json, elementType),
        _ => ValueOf(type) is null ? ReadRecord(json, type) : ReadDictionary(json, type),
    };

    private IDictionary ReadDictionary(JsonElement json, Type type)
    {
        var dictionary = (IDictionary)Activator.CreateInstance(type)!;
        int index = 0;
        foreach (JsonProperty entry in json.EnumerateObject())
        {
            // Only the first two properties describe the dictionary. A later one with such a name is an entry.
            if (index++ >= 2 || entry.Name is not (IdName or TypeName))
                dictionary[entry.Name] = Read(entry.Value, ValueOf(type)!);
        }

        return dictionary;
    }

    private IList ReadList(JsonElement json, Type elementType)
    {
        var list = (IList)Activator.CreateInstance(typeof(List<>).MakeGenericType(elementType))!;
        foreach (JsonElement element in (json.ValueKind == JsonValueKind.Array ? json : json.GetProperty(Values)).EnumerateArray())
            list.Add(Read(element, elementType));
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
