using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>The entries of a subscription in a range of the log, and whether the start of the range had been trimmed.</summary>
internal sealed record ScanResult(List<QueuedEntry> Entries, bool HasGap);

/// <summary>Finds earlier events for rewound and recovered cursors. One pass over the log serves all that wait. Thread-safe.</summary>
internal sealed class LogScanner(ProviderContext context, PartitionStore partition, CancellationToken token)
{
    private readonly Lock _lock = new();
    private List<Request> _waiting = [];
    private bool _isRunning;

    public Task<ScanResult> FindAsync(Subscription subscription, StreamEntryId first, StreamEntryId last)
    {
        Request request = new(subscription, first, last);
        lock (_lock)
        {
            _waiting.Add(request);
            if (!_isRunning)
                _ = Task.Run(RunAsync, CancellationToken.None);
            _isRunning = true;
        }

        return request.Done.Task.WaitAsync(token);
    }

    private async Task RunAsync()
    {
        while (TakeRequests() is { Count: > 0 } requests)
            await context.RetryAsync("read retained events", () => ScanAsync(requests), token).ConfigureAwait(false);
    }

    private List<Request> TakeRequests()
    {
        lock (_lock)
        {
            List<Request> requests = _waiting;
            _waiting = [];
            _isRunning = requests.Count > 0;
            return requests;
        }
    }

    private async Task ScanAsync(List<Request> requests)
    {
        requests.ForEach(static request => request.Found.Clear());
        ILookup<StreamId, Request> byStream = requests.ToLookup(static request => request.Subscription.Stream);
        StreamEntryId next = requests.Min(static request => request.First);
        StreamEntryId last = requests.Max(static request => request.Last);
        while (next <= last && await partition.ReadPageAsync(next, last, token).ConfigureAwait(false) is [.., var end] page)
        {
            foreach (GridStreamEntry<byte[]> stored in page)
            {
                LogEntry entry = partition.Decode(stored);
                foreach (Request request in byStream[entry.Stream])
                    request.Offer(new QueuedEntry(stored.Id, entry.Events.Length, stored.Value.Length, Cached: null), entry.Subscription);
            }

            next = EventPosition.After(end.Id);
        }

        // A trim that was decided before a rewind can run during the scan, so this check must come last.
        StreamEntryId oldest = await partition.ReadFirstIdAsync(token).ConfigureAwait(false) ?? EventPosition.After(last);
        foreach (Request request in requests)
        {
            request.Found.RemoveAll(entry => entry.Id < oldest);
            request.Done.SetResult(new ScanResult(request.Found, HasGap: request.First != default && request.First < oldest));
        }
    }

    private sealed record Request(Subscription Subscription, StreamEntryId First, StreamEntryId Last)
    {
        public List<QueuedEntry> Found { get; } = [];

        public TaskCompletionSource<ScanResult> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <param name="entry">An entry of the stream.</param>
        /// <param name="target">The only subscription that it concerns, or null.</param>
        public void Offer(QueuedEntry entry, Subscription? target)
        {
            if (entry.Events > 0 && entry.Id >= First && entry.Id <= Last && (target is null || target.Id == Subscription.Id))
                Found.Add(entry);
        }
    }
}
