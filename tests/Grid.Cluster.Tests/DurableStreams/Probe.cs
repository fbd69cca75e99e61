using System.Collections.Concurrent;
using System.Diagnostics;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>An event that an observer has handled.</summary>
public sealed record Received(int Number, StreamSequenceToken Token, object? Tenant, Activity? Span);

/// <summary>An observer that a test controls and inspects. It outlives the activations that use it.</summary>
public sealed class Probe : IAsyncObserver<int>, IAsyncBatchObserver<int>
{
    public ConcurrentQueue<Received> Events { get; } = new();

    public ConcurrentQueue<int> Attempts { get; } = new();

    public ConcurrentQueue<int> BatchSizes { get; } = new();

    public ConcurrentQueue<Exception> Errors { get; } = new();

    /// <summary>Runs before an event is recorded, and can fail or delay it.</summary>
    public Func<int, Task> Handler { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Runs when the grain is activated.</summary>
    public Func<Task> Activating { get; set; } = static () => Task.CompletedTask;

    /// <summary>The token with which an implicit subscriber resumes.</summary>
    public StreamSequenceToken? Start { get; set; }

    public int[] Numbers => [.. Events.Select(static received => received.Number)];

    public StreamSequenceToken TokenOf(int number) => Events.First(received => received.Number == number).Token;

    public void FailOn(int poison) =>
        Handler = number => number == poison ? throw new FormatException($"Cannot handle {number}.") : Task.CompletedTask;

    /// <summary>Waits for as many events as expected, and compares them.</summary>
    public async Task ExpectAsync(params int[] numbers)
    {
        await Until.TrueAsync(() => Events.Count >= numbers.Length, () => $"only these events have arrived: {string.Join(' ', Numbers)}");
        Xunit.Assert.Equal(numbers, Numbers);
    }

    public async Task OnNextAsync(int item, StreamSequenceToken? token = null)
    {
        Attempts.Enqueue(item);
        await Handler(item);
        Events.Enqueue(new Received(item, token!, RequestContext.Get("tenant"), Activity.Current));
    }

    public async Task OnNextAsync(IList<SequentialItem<int>> items)
    {
        foreach (SequentialItem<int> item in items)
            await Handler(item.Item);
        BatchSizes.Enqueue(items.Count);
        foreach (SequentialItem<int> item in items)
            Events.Enqueue(new Received(item.Item, item.Token, RequestContext.Get("tenant"), Activity.Current));
    }

    public Task OnCompletedAsync() => Task.CompletedTask;

    public Task OnErrorAsync(Exception ex)
    {
        Errors.Enqueue(ex);
        return Task.CompletedTask;
    }
}

/// <summary>The probes of all silos, by the key of their grain.</summary>
public sealed class Probes
{
    private readonly ConcurrentDictionary<string, Probe> _probes = new();

    public Probe this[string key] => _probes.GetOrAdd(key, static _ => new Probe());
}

/// <summary>Passes the multiples of the number in the filter data.</summary>
public sealed class MultipleFilter : IStreamFilter
{
    public bool ShouldDeliver(StreamId streamId, object item, string? filterData) => filterData is null || (int)item % int.Parse(filterData) == 0;
}
