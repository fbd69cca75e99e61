using Grid.DurableStreams;
using Grid.OrleansProviders;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Cluster.Tests.DurableStreams;

public interface IListenerGrain : IGrainWithStringKey
{
    Task DeactivateAsync();
}

[ImplicitStreamSubscription(Namespace)]
public sealed class ListenerGrain(Probes probes) : Grain, IListenerGrain, IStreamSubscriptionObserver, IIncomingGrainCallFilter
{
    public const string Namespace = "durable-implicit";

    private Probe Probe => probes[this.GetPrimaryKeyString()];

    public override async Task OnActivateAsync(CancellationToken cancellationToken) => await Probe.Activating();

    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (RequestContext.Get("tenant") is string tenant && tenant.StartsWith("filtered", StringComparison.Ordinal))
            RequestContext.Set("tenant", tenant.ToUpperInvariant());
        return context.Invoke();
    }

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync((IAsyncObserver<int>)Probe, Probe.Start);

    public Task DeactivateAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }
}

public interface INumberedListenerGrain : IGrainWithIntegerKey;

/// <summary>Subscribes in the older way, when it is activated.</summary>
[ImplicitStreamSubscription(Namespace)]
public sealed class NumberedListenerGrain(Probes probes) : Grain, INumberedListenerGrain
{
    public const string Namespace = "durable-numbered";

    public override Task OnActivateAsync(CancellationToken cancellationToken) => this.GetStreamProvider(StreamApp.Events)
        .GetStream<int>(StreamId.Create(Namespace, this.GetPrimaryKeyLong()))
        .SubscribeAsync((IAsyncObserver<int>)probes[$"{this.GetPrimaryKeyLong()}"]);
}

public interface IGenericListenerGrain<T> : IGrainWithStringKey
{
    Task SubscribeAsync(IAsyncStream<T> stream);
}

public sealed class GenericListenerGrain<T>(Probes probes) : Grain, IGenericListenerGrain<T>
{
    public Task SubscribeAsync(IAsyncStream<T> stream) => stream.SubscribeAsync((IAsyncObserver<T>)(object)probes[this.GetPrimaryKeyString()]);
}

public interface ISubscriberGrain : IGrainWithStringKey
{
    Task SubscribeAsync(IAsyncStream<int> stream, StreamSequenceToken? token = null, string? filter = null);

    Task SubscribeToBatchesAsync(IAsyncStream<int> stream);

    Task RewindAsync(StreamSequenceToken token);

    /// <summary>Deactivates the grain so that it does not resume its subscription, and returns the handle.</summary>
    Task<StreamSubscriptionHandle<int>> AbandonAsync();

    Task ResumeAsync(StreamSubscriptionHandle<int> handle, StreamSequenceToken? token);

    Task UnsubscribeAsync();

    /// <summary>Ends the subscriptions that the provider lists, and returns their number.</summary>
    Task<int> UnsubscribeAllAsync(IAsyncStream<int> stream);

    Task<int> CountHandlesAsync();

    Task DeactivateAsync(bool resumes = true);
}

[GenerateSerializer]
public sealed class SubscriberState
{
    [Id(0)]
    public IAsyncStream<int>? Stream { get; set; }

    [Id(1)]
    public StreamSubscriptionHandle<int>? Handle { get; set; }
}

/// <summary>Keeps its stream and its handle in JSON state.</summary>
public sealed class SubscriberGrain(Probes probes, [PersistentState("subscriber")] IPersistentState<SubscriberState> state)
    : Grain, ISubscriberGrain
{
    private Probe Probe => probes[this.GetPrimaryKeyString()];

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        await Probe.Activating();
        await (state.State.Handle?.ResumeAsync((IAsyncObserver<int>)Probe) ?? Task.CompletedTask);
    }

    public async Task SubscribeAsync(IAsyncStream<int> stream, StreamSequenceToken? token, string? filter)
    {
        state.State = new SubscriberState { Stream = stream, Handle = await stream.SubscribeAsync(Probe, token, filter) };
        await state.WriteStateAsync();
    }

    public Task SubscribeToBatchesAsync(IAsyncStream<int> stream) => stream.SubscribeAsync((IAsyncBatchObserver<int>)Probe);

    public Task RewindAsync(StreamSequenceToken token) => state.State.Handle!.ResumeAsync((IAsyncObserver<int>)Probe, token);

    public async Task<StreamSubscriptionHandle<int>> AbandonAsync()
    {
        StreamSubscriptionHandle<int> handle = state.State.Handle!;
        await DeactivateAsync(resumes: false);
        return handle;
    }

    public Task ResumeAsync(StreamSubscriptionHandle<int> handle, StreamSequenceToken? token) =>
        handle.ResumeAsync((IAsyncObserver<int>)Probe, token);

    public Task UnsubscribeAsync() => state.State.Handle!.UnsubscribeAsync();

    public async Task<int> UnsubscribeAllAsync(IAsyncStream<int> stream)
    {
        IList<StreamSubscriptionHandle<int>> handles = await stream.GetAllSubscriptionHandles();
        await Task.WhenAll(handles.Select(static handle => handle.UnsubscribeAsync()));
        return handles.Count;
    }

    public async Task<int> CountHandlesAsync() => (await state.State.Stream!.GetAllSubscriptionHandles()).Count(state.State.Handle!.Equals);

    public async Task DeactivateAsync(bool resumes)
    {
        if (!resumes)
            await state.ClearStateAsync();
        DeactivateOnIdle();
    }
}

public interface ITallyGrain : IGrainWithStringKey
{
    /// <summary>Adds one, and publishes the result through the outbox.</summary>
    Task<int> CountAsync(IAsyncStream<int> stream, bool fails = false);

    Task<int> CountQuietlyAsync();

    /// <summary>Counts with a write that fails once and is retried.</summary>
    Task CountWithRetryAsync(IAsyncStream<int> stream);

    /// <summary>Counts with a write that fails, and stores the state while that write is in flight.</summary>
    Task CountWithOverlapAsync();

    Task<string> GetActivationAsync();
}

[GenerateSerializer]
public sealed class Tally
{
    [Id(0)]
    public int Count { get; set; }
}

public sealed class TallyGrain([OutboxState("tally")] IOutboxState<Tally> tally) : Grain, ITallyGrain
{
    public async Task<int> CountAsync(IAsyncStream<int> stream, bool fails)
    {
        tally.State.Count++;
        try
        {
            await tally.WriteStateAsync(async transaction =>
            {
                await transaction.PublishAsync(stream, tally.State.Count);
                if (fails)
                    throw new FormatException("The transaction fails.");
            });
        }
        catch (FormatException)
        {
            await tally.ReadStateAsync();
        }

        return tally.State.Count;
    }

    public async Task<int> CountQuietlyAsync()
    {
        tally.State.Count++;
        await tally.WriteStateAsync();
        return tally.State.Count;
    }

    public async Task CountWithRetryAsync(IAsyncStream<int> stream)
    {
        tally.State.Count++;
        try
        {
            await WriteAsync(fails: true);
        }
        catch (FormatException)
        {
            await WriteAsync(fails: false);
        }

        Task WriteAsync(bool fails) =>
            tally.WriteStateAsync(tx => fails ? throw new FormatException() : tx.PublishAsync(stream, tally.State.Count));
    }

    public Task CountWithOverlapAsync()
    {
        tally.State.Count++;
        return Task.WhenAll(tally.WriteStateAsync(static _ => throw new FormatException()), tally.WriteStateAsync());
    }

    public Task<string> GetActivationAsync() => Task.FromResult($"{GrainContext.ActivationId}");
}
