using System.Text.Json;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;

namespace Grid.Client.TypeChanges;

/// <summary>Compares the members of two serialized values without their types. It detects a loss that cannot be prevented.</summary>
/// <remarks>
/// The Orleans format refers to earlier objects and types by their positions, so its fields cannot be copied to another value.
/// </remarks>
internal static class MemberPaths
{
    private const int MaxDepth = 64;

    /// <summary>Returns null unless the bytes are a JSON object or array.</summary>
    public static JsonElement? TryParse(ReadOnlySpan<byte> bytes)
    {
        bytes = bytes.TrimStart("\uFEFF \t\r\n"u8);
        try
        {
            return bytes is [(byte)'{' or (byte)'[', ..] ? JsonElement.Parse(bytes) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the path of a member that has a value only in the stored JSON, or null.</summary>
    public static string? FindMissing(JsonElement stored, JsonElement rewritten) =>
        FindMissing(PathsOf(stored, ""), PathsOf(rewritten, ""));

    /// <summary>Returns the path of a field that has a value only in the stored Orleans data, or null.</summary>
    public static string? FindMissing(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> rewritten, SerializerSessionPool sessions) =>
        FindMissing(PathsOf(stored, sessions), PathsOf(rewritten, sessions));

    private static string? FindMissing(IEnumerable<string> stored, IEnumerable<string> rewritten) =>
        stored.Except(rewritten, StringComparer.OrdinalIgnoreCase).FirstOrDefault()?.TrimStart('.');

    private static IEnumerable<string> PathsOf(JsonElement json, string path) => json.ValueKind switch
    {
        JsonValueKind.Array => json.EnumerateArray().SelectMany(element => PathsOf(element, path)),
        JsonValueKind.Object => json.EnumerateObject()
            .Where(static member => member.Value.ValueKind != JsonValueKind.Null)
            .SelectMany(member => PathsOf(member.Value, $"{path}.{member.Name}").Prepend($"{path}.{member.Name}")),
        _ => [],
    };

    private static HashSet<string> PathsOf(ReadOnlySpan<byte> bytes, SerializerSessionPool sessions)
    {
        using SerializerSession session = sessions.GetSession();
        Reader<SpanReaderInput> reader = Reader.Create(bytes, session);
        HashSet<string> paths = [];
        if (reader.ReadFieldHeader().WireType == WireType.TagDelimited)
            AddFields(ref reader, "", paths, depth: 1);
        return paths;
    }

    private static void AddFields(ref Reader<SpanReaderInput> reader, string parent, HashSet<string> paths, int depth)
    {
        uint id = 0;
        for (Field field = reader.ReadFieldHeader(); !field.IsEndObject; field = reader.ReadFieldHeader())
        {
            // Each class of a hierarchy numbers its own fields.
            if (field.IsEndBaseFields)
            {
                parent += ".derived";
                id = 0;
                continue;
            }

            id += field.FieldIdDelta;
            AddField(ref reader, field, $"{parent}.Id({id})", paths, depth);
        }
    }

    private static void AddField(ref Reader<SpanReaderInput> reader, Field field, string path, HashSet<string> paths, int depth)
    {
        if (field.WireType == WireType.Reference)
        {
            bool isNull = reader.ReadVarUInt32() == 0;
            if (!isNull)
                paths.Add(path);
            return;
        }

        // Orleans' JSON codecs store a whole object in one length-prefixed field.
        paths.Add(path);
        if (field.WireType == WireType.TagDelimited && depth < MaxDepth)
            AddFields(ref reader, path, paths, depth + 1);
        else if (field.WireType != WireType.LengthPrefixed)
            reader.SkipField(field);
        else if (TryParse(reader.ReadBytes(reader.ReadVarUInt32())) is { } json)
            paths.UnionWith(PathsOf(json, path));
    }
}
