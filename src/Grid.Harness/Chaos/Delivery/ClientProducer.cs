using Grid.Harness.Chaos.Load;
using Grid.Histories;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>A producer in a client, which numbers its items itself and never repeats a failed call.</summary>
/// <param name="name">The producer's name.</param>
/// <param name="isOrdered">Whether the items must be delivered in order.</param>
/// <param name="callers">Classifies the outcomes.</param>
/// <param name="send">Sends items in one atomic call.</param>
/// <param name="itemsPerCall">The number of items in each call.</param>
internal sealed class ClientProducer(
    string name, bool isOrdered, PacedCallers callers, Func<NumberedItem[], Task> send, int itemsPerCall = 1) : Producer(name, isOrdered)
{
    private long _last;

    public override async Task SendAsync()
    {
        NumberedItem[] items = [.. Enumerable.Range(1, itemsPerCall).Select(offset => new NumberedItem(Name, _last + offset))];
        _last += itemsPerCall;
        HistoryOutcome outcome = await callers.OutcomeAsync(CallAsync()).ConfigureAwait(false);
        foreach (NumberedItem item in items)
            Record(item.Number, outcome);

        // Also captures an exception that the delegate throws synchronously.
        async Task CallAsync() => await send(items).ConfigureAwait(false);
    }
}
