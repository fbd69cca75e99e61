using System.Text.Json;
using System.Text.Json.Nodes;
using Grid.Client.Serialization;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Compares the members of JSON objects, which show the properties that their writers' classes have.</summary>
internal static class JsonMembers
{
    public static bool IsObject(ReadOnlySpan<byte> value) => value.Trim(" \t\r\n"u8) is [(byte)'{', .., (byte)'}'];

    /// <summary>Returns a value without the white space of <see cref="JsonSettings.ExplicitSuffix"/>.</summary>
    public static ReadOnlySpan<byte> TrimSuffix(ReadOnlySpan<byte> value) =>
        value.EndsWith(JsonSettings.ExplicitSuffix) && IsObject(value) ? value[..^1] : value;

    /// <summary>Returns whether two values have the same names in the same order, without allocating.</summary>
    public static bool HaveSameNames(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        Utf8JsonReader one = new(first);
        Utf8JsonReader other = new(second);
        while (TryReadName(ref one))
        {
            if (!TryReadName(ref other) || one.CurrentDepth != other.CurrentDepth || !one.ValueSpan.SequenceEqual(other.ValueSpan))
                return false;
        }

        return !TryReadName(ref other);
    }

    /// <summary>Adds the members that a value's writer does not know. Returns null if there are none.</summary>
    /// <param name="value">The value.</param>
    /// <param name="rewritten">The value as this silo's class writes it. A member that both lack was removed, such as from a dictionary.</param>
    /// <param name="source">The value that has the members to add.</param>
    public static byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> rewritten, ReadOnlySpan<byte> source)
    {
        JsonNode? completed = JsonNode.Parse(value);
        return Complete(completed, JsonNode.Parse(rewritten), JsonNode.Parse(source))
            ? [.. rewritten[..rewritten.IndexOf((byte)'{')], .. JsonSerializer.SerializeToUtf8Bytes(completed, JsonSettings.Options)]
            : null;
    }

    /// <summary>Returns the names of the members that a writer has set or changed, and that this silo's class drops.</summary>
    public static IEnumerable<string> FindDropped(byte[] value, byte[] rewritten, byte[]? original) =>
        FindDropped(JsonNode.Parse(value), JsonNode.Parse(rewritten), IsObject(original) ? JsonNode.Parse(original) : null);

    private static IEnumerable<string> FindDropped(JsonNode? value, JsonNode? rewritten, JsonNode? original) =>
        (value as JsonObject ?? []).SelectMany(member =>
        {
            bool hasOriginal = TryGet(original, member.Key, out JsonNode? before);
            if (TryGet(rewritten, member.Key, out JsonNode? kept) && kept is not JsonArray { Count: 0 })
                return FindDroppedWithin(member.Value, kept, before);
            return (hasOriginal ? JsonNode.DeepEquals(member.Value, before) : IsDefault(member.Value)) ? [] : [member.Key];
        });

    private static IEnumerable<string> FindDroppedWithin(JsonNode? value, JsonNode? rewritten, JsonNode? original) => rewritten switch
    {
        JsonObject => FindDropped(value, rewritten, original),
        JsonArray kept => (value as JsonArray ?? []).Zip(kept)
            .SelectMany((pair, index) => FindDroppedWithin(pair.First, pair.Second, (original as JsonArray)?.ElementAtOrDefault(index))),
        _ => [],
    };

    private static bool IsDefault(JsonNode? value) => value is JsonObject members
        ? members.All(static member => IsDefault(member.Value))
        : value?.ToString() is null or "" or "0" or "false" or "[]" or "00:00:00" or "00000000-0000-0000-0000-000000000000"
            or "0001-01-01" or "0001-01-01T00:00:00" or "0001-01-01T00:00:00+00:00";

    private static bool Complete(JsonNode? value, JsonNode? rewritten, JsonNode? source)
    {
        if (value is JsonArray elements && rewritten is JsonArray known && source is JsonArray sources && elements.Count == known.Count)
            return CompleteElements(elements, known, sources);
        bool isChanged = false;
        foreach ((string name, JsonNode? member) in value is JsonObject ? rewritten as JsonObject ?? [] : [])
        {
            if (!TryGet(source, name, out JsonNode? kept))
                continue;
            isChanged |= TryGet(value, name, out JsonNode? own)
                ? Complete(own, member, kept)
                : value!.AsObject().TryAdd(name, kept?.DeepClone());
        }

        return isChanged;
    }

    /// <summary>
    /// An element continues the one whose known members are equal, or else the one at its position if none was added or removed.
    /// </summary>
    private static bool CompleteElements(JsonArray elements, JsonArray rewritten, JsonArray sources)
    {
        bool isChanged = false;
        List<JsonNode?> unmatched = [.. sources];
        for (int i = 0; i < elements.Count; i++)
        {
            if (elements[i] is not JsonObject element)
                continue;
            JsonNode? source = unmatched.Find(candidate =>
                element.All(member => TryGet(candidate, member.Key, out JsonNode? other) && JsonNode.DeepEquals(member.Value, other)));
            source ??= elements.Count == sources.Count ? sources[i] : null;
            isChanged |= unmatched.Remove(source) && Complete(element, rewritten[i], source);
        }

        return isChanged;
    }

    /// <summary>Finds a member as the deserializer does, which ignores case.</summary>
    private static bool TryGet(JsonNode? node, string name, out JsonNode? value)
    {
        value = null;
        if (node is not JsonObject members)
            return false;
        if (members.TryGetPropertyValue(name, out value))
            return true;
        (string? found, value) = members.FirstOrDefault(member => string.Equals(member.Key, name, StringComparison.OrdinalIgnoreCase));
        return found is not null;
    }

    private static bool TryReadName(ref Utf8JsonReader reader)
    {
        while (reader.Read())
        {
            if (reader.TokenType == JsonTokenType.PropertyName)
                return true;
        }

        return false;
    }
}
