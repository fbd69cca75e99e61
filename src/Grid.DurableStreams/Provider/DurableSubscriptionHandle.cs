using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Storage;
using Newtonsoft.Json;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.DurableStreams.Provider;

/// <summary>A reference to a subscription. It holds no state, and can be stored in its grain's state.</summary>
/// <remarks>JSON grain state contains the full name of this type.</remarks>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.SubscriptionHandle`1")]
[JsonObject(MemberSerialization.OptIn)]
internal sealed class DurableSubscriptionHandle<T> : StreamSubscriptionHandle<T>
{
    [Id(0)]
    [JsonProperty("stream")]
    private readonly DurableStream<T> _stream;

    [Id(1)]
    [JsonProperty("id")]
    private readonly Guid _id;

    [Id(2)]
    [JsonProperty("consumer")]
    private readonly GrainId _consumer;

    [JsonConstructor]
    public DurableSubscriptionHandle(DurableStream<T> stream, Guid id, GrainId consumer)
    {
        _stream = stream;
        _id = id;
        _consumer = consumer;
    }

    public override StreamId StreamId => _stream.StreamId;

    public override string ProviderName => _stream.ProviderName;

    public override Guid HandleId => _id;

    private Subscription Subscription => new(_id, StreamId, _consumer);

    public override Task UnsubscribeAsync() => _stream.Provider.Subscriber.UnsubscribeAsync(Subscription);

    public override Task<StreamSubscriptionHandle<T>> ResumeAsync(IAsyncObserver<T> observer, StreamSequenceToken? token = null) =>
        ResumeAsync(_stream.Adapt(observer), token);

    public override Task<StreamSubscriptionHandle<T>> ResumeAsync(IAsyncBatchObserver<T> observer, StreamSequenceToken? token = null) =>
        ResumeAsync(_stream.Adapt(observer), token);

    public override bool Equals(StreamSubscriptionHandle<T>? other) => other is DurableSubscriptionHandle<T> && other.HandleId == _id;

    public override bool Equals(object? obj) => Equals(obj as StreamSubscriptionHandle<T>);

    public override int GetHashCode() => _id.GetHashCode();

    public override string ToString() => $"{_stream}/{_id}";

    private async Task<StreamSubscriptionHandle<T>> ResumeAsync(EventObserver observer, StreamSequenceToken? token)
    {
        await _stream.Provider.Subscriber.ResumeAsync(Subscription, observer, token);
        return this;
    }
}

/// <summary>Creates the handle for a grain that implements <see cref="IStreamSubscriptionObserver"/>.</summary>
internal sealed class HandleFactory(DurableStreamProvider provider, Subscription subscription) : IStreamSubscriptionHandleFactory
{
    public StreamId StreamId => subscription.Stream;

    public string ProviderName => provider.Name;

    public GuidId SubscriptionId => GuidId.GetGuidId(subscription.Id);

    public StreamSubscriptionHandle<T> Create<T>() => ((DurableStream<T>)provider.GetStream<T>(StreamId)).HandleOf(subscription);
}
