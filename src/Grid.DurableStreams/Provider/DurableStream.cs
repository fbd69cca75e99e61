using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Streams;

namespace Grid.DurableStreams.Provider;

/// <summary>A reference to a stream. It holds no state, and can be passed to grains and stored.</summary>
/// <remarks>JSON grain state can contain the full name of this type.</remarks>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.Stream`1")]
[SerializationCallbacks(typeof(OnDeserializedCallbacks))]
internal sealed class DurableStream<T> : IAsyncStream<T>, IOnDeserialized
{
    [NonSerialized]
    private IServiceProvider _services;

    [NonSerialized]
    private DurableStreamProvider? _provider;

    public DurableStream(string providerName, StreamId streamId, IServiceProvider services, DurableStreamProvider? provider)
    {
        ProviderName = providerName;
        StreamId = streamId;
        _services = services;
        _provider = provider;
    }

    [Id(0)]
    public string ProviderName { get; }

    [Id(1)]
    public StreamId StreamId { get; }

    public bool IsRewindable => true;

    public DurableStreamProvider Provider => _provider ??= _services.GetKeyedService<DurableStreamProvider>(ProviderName)
        ?? throw new InvalidOperationException($"Stream {StreamId} cannot be used here. Call AddGridDurableStreams(\"{ProviderName}\") first.");

    public Task OnNextAsync(T item, StreamSequenceToken? token = null) => OnNextBatchAsync([item], token);

    /// <summary>Ignores the token, as memory streams do, so that a handler can forward an event with its own.</summary>
    public Task OnNextBatchAsync(IEnumerable<T> batch, StreamSequenceToken? token = null)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return Provider.Publisher.PublishAsync(StreamId, batch, transaction: null);
    }

    public Task OnCompletedAsync() => throw new NotSupportedException("A durable stream cannot be completed. Publish a final event instead.");

    public Task OnErrorAsync(Exception ex) => throw new NotSupportedException("A durable stream cannot fail. Publish the error as an event.");

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncObserver<T> observer) => SubscribeAsync(observer, null);

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncObserver<T> observer, StreamSequenceToken? token, string? filterData = null) =>
        SubscribeAsync(Adapt(observer), token, filterData);

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncBatchObserver<T> observer) => SubscribeAsync(observer, null);

    public Task<StreamSubscriptionHandle<T>> SubscribeAsync(IAsyncBatchObserver<T> observer, StreamSequenceToken? token) =>
        SubscribeAsync(Adapt(observer), token, filterData: null);

    public async Task<IList<StreamSubscriptionHandle<T>>> GetAllSubscriptionHandles()
    {
        Subscription[] subscriptions = await Provider.Subscriber.GetOwnAsync(StreamId);
        return [.. subscriptions.Select(HandleOf)];
    }

    public StreamSubscriptionHandle<T> HandleOf(Subscription subscription) =>
        new DurableSubscriptionHandle<T>(this, subscription.Id, subscription.Consumer);

    public EventObserver Adapt(IAsyncObserver<T> observer) => new SingleObserver<T>(Provider.Context, StreamId, CheckLocal(observer));

    public EventObserver Adapt(IAsyncBatchObserver<T> observer) => new BatchObserver<T>(Provider.Context, StreamId, CheckLocal(observer));

    public int CompareTo(IAsyncStream<T>? other)
    {
        int byProvider = string.CompareOrdinal(ProviderName, other?.ProviderName);
        return byProvider != 0 ? byProvider : StreamId.CompareTo(other!.StreamId);
    }

    public bool Equals(IAsyncStream<T>? other) => CompareTo(other) == 0 && StreamId.Equals(other!.StreamId);

    public override bool Equals(object? obj) => Equals(obj as IAsyncStream<T>);

    public override int GetHashCode() => HashCode.Combine(ProviderName, StreamId);

    public override string ToString() => $"{ProviderName}/{StreamId}";

    void IOnDeserialized.OnDeserialized(DeserializationContext context) => _services = context.ServiceProvider;

    private static TObserver CheckLocal<TObserver>(TObserver observer) => observer switch
    {
        null => throw new ArgumentNullException(nameof(observer)),
        GrainReference => throw new ArgumentException("A grain reference cannot be an observer. Subscribe in that grain.", nameof(observer)),
        _ => observer,
    };

    private async Task<StreamSubscriptionHandle<T>> SubscribeAsync(EventObserver observer, StreamSequenceToken? token, string? filterData) =>
        HandleOf(await Provider.Subscriber.SubscribeAsync(StreamId, observer, token, filterData));
}
