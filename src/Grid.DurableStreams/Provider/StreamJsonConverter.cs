using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;
using Orleans.Serialization;
using Orleans.Streams;

namespace Grid.DurableStreams.Provider;

/// <summary>Stores references to durable streams in JSON grain state, in the shape that Orleans uses for its own streams.</summary>
/// <remarks>
/// Orleans' converter reads every member of type <see cref="IAsyncStream{T}"/> as one of its own streams. This one precedes it, and passes
/// on the streams of other providers.
/// </remarks>
internal sealed class StreamJsonConverter(IServiceProvider services) : JsonConverter, IPostConfigureOptions<OrleansJsonSerializerOptions>
{
    private const string StreamIdName = "streamId";
    private const string ProviderName = "providerName";

    public void PostConfigure(string? name, OrleansJsonSerializerOptions options) => options.JsonSerializerSettings.Converters.Insert(0, this);

    public override bool CanConvert(Type objectType)
    {
        Type? definition = objectType.IsGenericType ? objectType.GetGenericTypeDefinition() : null;
        return definition == typeof(DurableStream<>) || definition == typeof(IAsyncStream<>);
    }

    public override void WriteJson(JsonWriter writer, object? value, JsonSerializer serializer)
    {
        var stream = (IAsyncStream)value!;
        writer.WriteStartObject();
        writer.WritePropertyName(StreamIdName);
        serializer.Serialize(writer, stream.StreamId);
        writer.WritePropertyName(ProviderName);
        writer.WriteValue(stream.ProviderName);
        writer.WritePropertyName("isRewindable");
        writer.WriteValue(stream.IsRewindable);
        writer.WriteEndObject();
    }

    public override object? ReadJson(JsonReader reader, Type objectType, object? existingValue, JsonSerializer serializer)
    {
        if (reader.TokenType == JsonToken.Null)
            return null;
        var json = JObject.Load(reader);
        string name = (string?)json[ProviderName] ?? throw new JsonSerializationException("A stored stream has no provider name.");
        DurableStreamProvider? provider = services.GetKeyedService<DurableStreamProvider>(name);
        if (provider is null && objectType.IsInterface)
        {
            JsonConverter orleans = serializer.Converters.First(converter => converter != this && converter.CanConvert(objectType));
            return orleans.ReadJson(json.CreateReader(), objectType, existingValue, serializer);
        }

        StreamId stream = json[StreamIdName]?.ToObject<StreamId>() ?? throw new JsonSerializationException("A stored stream has no ID.");
        Type type = typeof(DurableStream<>).MakeGenericType(objectType.GenericTypeArguments);
        return Activator.CreateInstance(type, name, stream, services, provider);
    }
}
