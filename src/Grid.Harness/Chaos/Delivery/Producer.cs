using System.Collections.Concurrent;
using Grid.Histories;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>Sends numbered items to one stream or queue, one call at a time, and records the outcomes.</summary>
/// <param name="name">See <see cref="NumberedItem.Producer"/>.</param>
/// <param name="isOrdered">Whether the items must be delivered in order.</param>
internal abstract class Producer(string name, bool isOrdered)
{
    private readonly ConcurrentQueue<SentItem> _sent = [];

    public string Name => name;

    /// <summary>The items so far.</summary>
    public IReadOnlyList<SentItem> Sent => [.. _sent];

    /// <summary>Makes one call, and records its outcome instead of throwing it.</summary>
    public abstract Task SendAsync();

    /// <summary>Returns the history. The caller has read <paramref name="deliveries"/> before this call.</summary>
    public async Task<DeliveryHistory> GetHistoryAsync(ILookup<string, DeliveredItem> deliveries) =>
        new(name, await GetSentAsync(), [.. deliveries[name]], isOrdered);

    protected virtual Task<IReadOnlyList<SentItem>> GetSentAsync() => Task.FromResult(Sent);

    protected void Record(long number, HistoryOutcome outcome) => _sent.Enqueue(new SentItem(number, outcome));
}
