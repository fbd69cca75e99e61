using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;
using Grid.Client.TypeChanges;
using Microsoft.Extensions.Caching.Hybrid;

namespace Grid.Caching.Hybrid;

/// <summary>The JSON of cached values. Thread-safe.</summary>
internal sealed class CacheJson<T>(JsonSerializerOptions options, TypeGuard guard) : Form<T>, IHybridCacheSerializer<T>
{
    private readonly JsonLossCheck _losses = JsonLossCheck.For(options);

    public override LossCheck LossesOf(ReadOnlySpan<byte> written) => _losses;

    public T Deserialize(ReadOnlySequence<byte> source) => Read(source.IsSingleSegment ? source.FirstSpan : source.ToArray());

    public void Serialize(T value, IBufferWriter<byte> target)
    {
        if (WriteChecked(value, target) is { } loss)
            guard.OnLoss("a write to HybridCache", typeof(T), loss);
    }

    public override T Read(ReadOnlySpan<byte> source)
    {
        Utf8JsonReader reader = new(source);
        return JsonSerializer.Deserialize<T>(ref reader, options)!;
    }

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        using Utf8JsonWriter writer = new(destination);
        JsonSerializer.Serialize(writer, value, options);
    }

    /// <summary>Refuses the JSON of another release, if a member would get a default in place of the factory's value.</summary>
    /// <exception cref="JsonException">A member seems to be renamed, or a constructor's parameter has no value.</exception>
    public void RequireMembers(ReadOnlySpan<byte> stored)
    {
        // A reference to another object has none of its members.
        if (!ValueTraits<T>.HasMembers || (options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles))
            return;
        foreach (ValueNode node in ValueTree.Scan(stored, options.GetTypeInfo<T>(), probesConverters: false).Nodes)
        {
            if (node.Missing.FirstOrDefault(member => node.Unknown is not null || IsAlwaysWrittenArgument(member)) is { } missing)
                throw new JsonException($"The entry lacks the member '{missing.Name}' of {node.Type.Name}.");
        }
    }

    private bool IsAlwaysWrittenArgument(JsonPropertyInfo member) =>
        member is { AssociatedParameter: { HasDefaultValue: false, IsMemberInitializer: false }, ShouldSerialize: null }
        && options.DefaultIgnoreCondition == JsonIgnoreCondition.Never;
}
