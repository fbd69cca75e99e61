using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;
using Paths = System.Collections.Generic.Dictionary<int, string>;

namespace Grid.Client.Serialization;

/// <summary>Finds the members that a format without a contract drops, by comparing a value with a rewritten copy.</summary>
/// <remarks>
/// The Orleans format refers to earlier objects and types by their positions, so its fields cannot be copied to another value. A path is
/// kept as a hash and its last name.
/// </remarks>
internal static class MemberPaths
{
    private const int MaxDepth = 64;

    /// <summary>Returns whether some bytes begin like a JSON object or array.</summary>
    public static bool IsComposite(ReadOnlySpan<byte> bytes) => bytes.TrimStart("\uFEFF \t\r\n"u8) is [(byte)'{' or (byte)'[', ..];

    /// <summary>Returns the name of a member with a value that a converter drops, or null.</summary>
    public static string? FindDropped(ReadOnlySpan<byte> stored, JsonTypeInfo contract) =>
        FindDropped(stored, json => JsonSerializer.SerializeToUtf8Bytes(JsonSerializer.Deserialize(json, contract), contract), null);

    /// <summary>Returns the name of a member with a value that a codec or a custom serializer drops, or null.</summary>
    public static string? FindDropped<T>(ReadOnlySpan<byte> stored, Form<T> form) =>
        form is SerializedForm<T> || (form is CodecForm<T> && OrleansGridSerializer.IsOrleans(stored))
            ? FindDropped(stored, bytes => form.Encode(form.Read(bytes)), (form as CodecForm<T>)?.Sessions)
            : null;

    private static string? FindDropped(ReadOnlySpan<byte> stored, Func<ReadOnlySpan<byte>, byte[]> rewrite, SerializerSessionPool? sessions)
    {
        try
        {
            byte[] rewritten = rewrite(stored);
            if (stored.SequenceEqual(rewritten) || (sessions is not null && !OrleansGridSerializer.IsOrleans(rewritten)))
                return null;
            if ((sessions is null ? OfJson(stored) : OfOrleans(stored, sessions)) is not { } paths)
                return rewritten.Length < stored.Length ? $"({stored.Length - rewritten.Length} bytes)" : null;
            Paths? kept = sessions is null ? OfJson(rewritten) : OfOrleans(rewritten, sessions);
            return paths.FirstOrDefault(path => kept?.ContainsKey(path.Key) is false).Value;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // A type that is only read doesn't have to be serializable. A read or a write reports its own error.
            return null;
        }
    }

    /// <summary>Returns null unless the bytes are a JSON object or array.</summary>
    private static Paths? OfJson(ReadOnlySpan<byte> bytes, int parent = 0, Paths? paths = null)
    {
        try
        {
            return IsComposite(bytes) ? AddMembers(JsonElement.Parse(bytes.TrimStart("\uFEFF"u8)), parent, paths ?? []) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static Paths AddMembers(JsonElement json, int parent, Paths paths)
    {
        foreach (JsonElement element in json.ValueKind == JsonValueKind.Array ? json.EnumerateArray() : Enumerable.Empty<JsonElement>())
            AddMembers(element, parent, paths);
        foreach (JsonProperty member in json.ValueKind == JsonValueKind.Object ? json.EnumerateObject() : Enumerable.Empty<JsonProperty>())
        {
            int path = HashCode.Combine(parent, StringComparer.OrdinalIgnoreCase.GetHashCode(member.Name));
            if (member.Value.ValueKind != JsonValueKind.Null)
                paths.TryAdd(path, member.Name);
            AddMembers(member.Value, path, paths);
        }

        return paths;
    }

    private static Paths OfOrleans(ReadOnlySpan<byte> bytes, SerializerSessionPool sessions)
    {
        using SerializerSession session = sessions.GetSession();
        Reader<SpanReaderInput> reader = Reader.Create(bytes, session);
        Paths paths = [];
        if (reader.ReadFieldHeader().WireType == WireType.TagDelimited)
            AddFields(ref reader, parent: 0, paths, depth: 1);
        return paths;
    }

    private static void AddFields(ref Reader<SpanReaderInput> reader, int parent, Paths paths, int depth)
    {
        uint id = 0;
        for (Field field = reader.ReadFieldHeader(); !field.IsEndObject; field = reader.ReadFieldHeader())
        {
            // Each class of a hierarchy numbers its own fields.
            if (field.IsEndBaseFields)
            {
                parent = HashCode.Combine(parent);
                id = 0;
                continue;
            }

            id += field.FieldIdDelta;
            int path = HashCode.Combine(parent, id);
            bool isNull = field.WireType == WireType.Reference && reader.ReadVarUInt32() == 0;
            if (!isNull && !paths.ContainsKey(path))
                paths.Add(path, $"Id({id})");

            // Orleans' JSON codecs store a whole object in one length-prefixed field.
            if (field.WireType == WireType.TagDelimited && depth < MaxDepth)
                AddFields(ref reader, path, paths, depth + 1);
            else if (field.WireType == WireType.LengthPrefixed)
                OfJson(reader.ReadBytes(reader.ReadVarUInt32()), path, paths);
            else if (field.WireType != WireType.Reference)
                reader.SkipField(field);
        }
    }
}
