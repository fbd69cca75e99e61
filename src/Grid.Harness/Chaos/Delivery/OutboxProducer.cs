using Grid.DurableStreams;
using Grid.Histories;
using Grid.OrleansProviders;
using Orleans.Streams;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>A grain that counts in its state, and publishes each count in the same transaction.</summary>
/// <remarks>
/// The stored count decides the calls whose outcome is unknown: exactly the events up to it must be delivered. A state without its event
/// therefore shows as a lost event, and an event without its state as one that was stored twice or never sent.
/// </remarks>
internal sealed class OutboxProducer(string name, IGrainFactory grains) : Producer(name, isOrdered: true)
{
    private IChaosOutbox Outbox => grains.GetGrain<IChaosOutbox>(Name);

    public override async Task SendAsync()
    {
        try
        {
            Record(await Outbox.PublishNextAsync().WaitAsync(ChaosEvents.GrainCallTimeout).ConfigureAwait(false), HistoryOutcome.Done);
        }
        catch (Exception failure) when (ChaosEvents.IsOutage(failure))
        {
            // No event has the number 0. This only counts the call.
            Record(number: 0, HistoryOutcome.Unknown);
        }
    }

    protected override async Task<IReadOnlyList<SentItem>> GetSentAsync()
    {
        IReadOnlyList<SentItem> replies = Sent;
        long count = await Outbox.ReadCountAsync();
        IEnumerable<long> unanswered = Enumerable.Sequence(0, count, 1).Skip(1).Except(replies.Select(static item => item.Number));
        return [.. replies, .. unanswered.Select(static number => new SentItem(number, HistoryOutcome.Done))];
    }
}

internal interface IChaosOutbox : IGrainWithStringKey
{
    /// <summary>Increments the count, publishes it and returns it.</summary>
    Task<long> PublishNextAsync();

    /// <summary>Returns the stored count.</summary>
    Task<long> ReadCountAsync();
}

internal sealed class ChaosOutbox([OutboxState("count", ChaosEvents.Provider)] IOutboxState<long> count) : Grain, IChaosOutbox
{
    /// <summary>Whether the last write has failed, so that the count in memory may differ from the stored one.</summary>
    private bool _isInDoubt;

    public async Task<long> PublishNextAsync()
    {
        if (_isInDoubt)
            await count.ReadStateAsync();
        _isInDoubt = true;
        NumberedItem item = new(this.GetPrimaryKeyString(), ++count.State);
        IAsyncStream<NumberedItem> stream =
            this.GetStreamProvider(ChaosEvents.Provider).GetStream<NumberedItem>(ChaosEvents.ImplicitNamespace, item.Producer);
        await count.WriteStateAsync(transaction => transaction.PublishAsync(stream, item));
        _isInDoubt = false;
        return item.Number;
    }

    public async Task<long> ReadCountAsync()
    {
        await count.ReadStateAsync();
        return count.State;
    }
}
