using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;
using Microsoft.Extensions.Caching.Hybrid;

namespace Grid.Caching.Hybrid;

/// <summary>The JSON of cached values. Thread-safe.</summary>
internal sealed class CacheJson<T>(JsonSerializerOptions options) : IHybridCacheSerializer<T>
{
    private JsonTypeInfo<T> Contract => options.GetTypeInfo<T>();

    public T Deserialize(ReadOnlySequence<byte> source) =>
        JsonSerializer.Deserialize(source.IsSingleSegment ? source.FirstSpan : source.ToArray(), Contract)!;

    public void Serialize(T value, IBufferWriter<byte> target)
    {
        using Utf8JsonWriter writer = new(target);
        JsonSerializer.Serialize(writer, value, Contract);
    }

    /// <summary>Refuses the JSON of another release, if a member would get a default in place of the factory's value.</summary>
    /// <param name="stored">The JSON.</param>
    /// <param name="value">The value that was read from it.</param>
    /// <exception cref="JsonException">A member is missing, or its value was not restored.</exception>
    public void RequireMembers(ReadOnlySpan<byte> stored, T value)
    {
        // A reference to another object has none of its members.
        if (!ValueTraits<T>.HasMembers || (options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles))
            return;
        ValueTree tree = Scan(stored);
        foreach (ValueNode node in tree.Nodes)
        {
            if (node.Missing.FirstOrDefault(known => node.Unknown is not null || IsAlwaysWritten(known)) is { } missing)
                throw new JsonException($"The entry lacks the member '{missing.Member.Name}' of {node.Type.Name}.");
        }

        if (tree.IgnoredState == 0)
            return;
        ArrayBufferWriter<byte> rewritten = new();
        Serialize(value, rewritten);
        if (Scan(rewritten.WrittenSpan).IgnoredState != tree.IgnoredState)
            throw new JsonException("The entry has a value for a member that has no public setter.");
    }

    private ValueTree Scan(ReadOnlySpan<byte> json) => ValueTree.Scan(json, Contract, probesConverters: false);

    private bool IsAlwaysWritten(KnownMember known) =>
        known.Member.ShouldSerialize is null && options.DefaultIgnoreCondition == JsonIgnoreCondition.Never;
}
