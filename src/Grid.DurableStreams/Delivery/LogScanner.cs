using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>Finds earlier events for rewound and recovered cursors. One pass over the log serves all that wait. Thread-safe.</summary>
internal sealed class LogScanner(ProviderContext context, PartitionStore partition, CancellationToken token)
{
    private readonly Lock _lock = new();
    private List<Request> _waiting = [];
    private bool _isRunning;

    /// <summary>Returns the entries of a stream in a range that includes the given one. Other callers share the list.</summary>
    public Task<List<QueuedEntry>> FindAsync(StreamId stream, StreamEntryId first, StreamEntryId last)
    {
        Request request = new(stream, first, last);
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
        var streams = requests.GroupBy(static request => request.Stream).ToDictionary(
            static group => group.Key,
            static group => new Search(group.Min(static request => request.First), group.Max(static request => request.Last)));
        StreamEntryId next = requests.Min(static request => request.First);
        StreamEntryId last = requests.Max(static request => request.Last);
        while (next <= last
            && await partition.ReadPageAsync(next, last, PartitionStore.PageEntries, token).ConfigureAwait(false) is [.., var end] page)
        {
            foreach (GridStreamEntry<byte[]> stored in page)
            {
                LogEntry entry = partition.Decode(stored);
                if (entry.Events.Length > 0 && streams.TryGetValue(entry.Stream, out Search? search))
                    search.Offer(new QueuedEntry(stored.Id, entry, stored.Value.Length));
            }

            next = EventPosition.After(end.Id);
        }

        foreach (Request request in requests)
            request.Done.SetResult(streams[request.Stream].Found);
    }

    private sealed record Request(StreamId Stream, StreamEntryId First, StreamEntryId Last)
    {
        public TaskCompletionSource<List<QueuedEntry>> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed record Search(StreamEntryId First, StreamEntryId Last)
    {
        public List<QueuedEntry> Found { get; } = [];

        public void Offer(QueuedEntry entry)
        {
            if (entry.Id >= First && entry.Id <= Last)
                Found.Add(entry);
        }
    }
}
