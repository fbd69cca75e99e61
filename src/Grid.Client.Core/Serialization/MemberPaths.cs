using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Paths = System.Collections.Generic.Dictionary<int, string>;

namespace Grid.Client.Serialization;

/// <summary>Finds the members that a format without a contract drops, by comparing a value with a rewritten copy.</summary>
/// <remarks>
/// The Orleans format refers to earlier objects and types by their positions, so its fields cannot be copied to another value. A path is
/// kept as a hash and its last name.
/// </remarks>
internal static class MemberPaths
{
    /// <summary>Returns whether some bytes begin like a JSON object or array.</summary>
    public static bool IsComposite(ReadOnlySpan<byte> bytes) => bytes.TrimStart("\uFEFF \t\r\n"u8) is [(byte)'{' or (byte)'[', ..];

    /// <summary>Returns the name of a member with a value that a converter drops, or null.</summary>
    public static string? FindDropped(ReadOnlySpan<byte> stored, JsonTypeInfo contract) =>
        FindDropped(stored, json => JsonSerializer.SerializeToUtf8Bytes(JsonSerializer.Deserialize(json, contract), contract), null);

    /// <summary>Returns the name of a member with a value that a codec or a custom serializer drops, or null.</summary>
    public static string? FindDropped<T>(ReadOnlySpan<byte> stored, Form<T> form) =>
        form is SerializedForm<T> || (form is CodecForm<T> { Codec.ListFields: not null } && DefaultGridSerializer.IsOrleans(stored))
            ? FindDropped(stored, bytes => form.Encode(form.Read(bytes)), (form as CodecForm<T>)?.Codec.ListFields)
            : null;

    private static string? FindDropped(
        ReadOnlySpan<byte> stored, Func<ReadOnlySpan<byte>, byte[]> rewrite, Func<ReadOnlySpan<byte>, Paths>? listFields)
    {
        try
        {
            byte[] rewritten = rewrite(stored);
            if (stored.SequenceEqual(rewritten) || (listFields is not null && !DefaultGridSerializer.IsOrleans(rewritten)))
                return null;
            if ((listFields is null ? OfJson(stored) : listFields(stored)) is not { } paths)
                return rewritten.Length < stored.Length ? $"({stored.Length - rewritten.Length} bytes)" : null;
            Paths? kept = listFields is null ? OfJson(rewritten) : listFields(rewritten);
            return paths.FirstOrDefault(path => kept?.ContainsKey(path.Key) is false).Value;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // A type that is only read doesn't have to be serializable. A read or a write reports its own error.
            return null;
        }
    }

    /// <summary>Returns null unless the bytes are a JSON object or array.</summary>
    public static Paths? OfJson(ReadOnlySpan<byte> bytes, int parent = 0, Paths? paths = null)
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
}
