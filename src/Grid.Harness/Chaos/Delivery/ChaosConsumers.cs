using System.Globalization;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Grid.Harness.Chaos.Delivery;

internal interface IImplicitChaosConsumer : IGrainWithStringKey;

internal interface IExplicitChaosConsumer : IGrainWithStringKey
{
    /// <summary>Subscribes to the stream with the grain's key, unless it already has.</summary>
    Task SubscribeAsync();
}

[ImplicitStreamSubscription(ChaosEvents.ImplicitNamespace)]
internal sealed class ImplicitChaosConsumer(DeliveryLog log) : Grain, IImplicitChaosConsumer, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<NumberedItem>().ResumeAsync(new RecordingObserver(log));
}

internal sealed class ExplicitChaosConsumer(DeliveryLog log) : Grain, IExplicitChaosConsumer
{
    private IAsyncStream<NumberedItem> Stream =>
        this.GetStreamProvider(ChaosEvents.Provider).GetStream<NumberedItem>(ChaosEvents.ExplicitNamespace, this.GetPrimaryKeyString());

    public override Task OnActivateAsync(CancellationToken cancellationToken) => ResumeAsync();

    public async Task SubscribeAsync()
    {
        if (await ResumeAsync() == 0)
            await Stream.SubscribeAsync(new RecordingObserver(log));
    }

    /// <summary>Resumes the grain's subscriptions, and returns their number.</summary>
    private async Task<int> ResumeAsync()
    {
        IList<StreamSubscriptionHandle<NumberedItem>> handles = await Stream.GetAllSubscriptionHandles();
        foreach (StreamSubscriptionHandle<NumberedItem> handle in handles)
            await handle.ResumeAsync(new RecordingObserver(log));
        return handles.Count;
    }
}

/// <summary>Records events. It fails the first attempt of some, whose retry must not let later events pass.</summary>
internal sealed class RecordingObserver(DeliveryLog log) : IAsyncObserver<NumberedItem>
{
    private const int FailureInterval = 200;

    private long _lastFailed;

    public Task OnNextAsync(NumberedItem item, StreamSequenceToken? token = null)
    {
        if (item.Number % FailureInterval == 0 && item.Number != _lastFailed)
        {
            _lastFailed = item.Number;
            throw new InvalidOperationException("This attempt fails on purpose.");
        }

        log.Add(item, string.Create(CultureInfo.InvariantCulture, $"{token!.SequenceNumber}/{token.EventIndex}"), isRequeued: false);
        return Task.CompletedTask;
    }

    /// <summary>The provider logs a dead letter or a gap, and the checker finds the missing events.</summary>
    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
}
