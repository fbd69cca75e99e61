using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Consumers;

/// <summary>Receives the events for all subscriptions of a grain.</summary>
[Alias("Grid.DurableStreams.IGrainConsumer")]
internal interface IGrainConsumer : IGrainExtension
{
    [Alias("Deliver")]
    Task<DeliveryResult> DeliverAsync(EventDelivery delivery);
}

/// <summary>Receives the events for one subscription outside a grain. Orleans runs the calls of different observers concurrently.</summary>
[Alias("Grid.DurableStreams.IClientConsumer")]
internal interface IClientConsumer : IGrainObserver
{
    /// <summary>Timeouts end the subscription, so this one must always exceed the waits of <see cref="ClientEndpoint"/>.</summary>
    [ResponseTimeout("00:00:30")]
    [Alias("Deliver")]
    Task<DeliveryResult> DeliverAsync(EventDelivery delivery);
}

/// <summary>The next events of a subscription. All its earlier events have been handled or have become dead letters.</summary>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.EventDelivery")]
internal sealed record EventDelivery
{
    /// <summary>Stays the same until a call is answered, so that a repeated call can return the failure whose reply was lost.</summary>
    [Id(0)]
    public required long Id { get; init; }

    [Id(1)]
    public required string Provider { get; init; }

    [Id(2)]
    public required StreamId Stream { get; init; }

    [Id(3)]
    public required Guid Subscription { get; init; }

    /// <summary>The last log entry that the sender had applied. A consumer that has rewound with a later entry ignores the events.</summary>
    [Id(4)]
    public required EventPosition ReadThrough { get; init; }

    /// <summary>The log entry whose rewind the sender is carrying out, or the default value.</summary>
    [Id(5)]
    public required EventPosition RewoundAt { get; init; }

    /// <summary>The leading events, in whose request context the call is made.</summary>
    [Id(6)]
    public required DeliveredEvent[] Events { get; init; }

    /// <summary>An error for the observer, which precedes the events.</summary>
    [Id(7)]
    public Exception? Error { get; init; }

    /// <summary>Further events, with other request contexts. A consumer with call filters leaves them undone.</summary>
    [Id(8)]
    public DeliveredEvent[]? MixedEvents { get; init; }

    public DeliveredEvent[] GetAllEvents() => MixedEvents is null ? Events : [.. Events, .. MixedEvents];
}

[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.DeliveredEvent")]
internal readonly record struct DeliveredEvent(
    [property: Id(0)] EventPosition Position, [property: Id(1)] ReadOnlyMemory<byte> Payload, [property: Id(2)] EventContext? Context)
{
    /// <summary>Counts the leading events that share a request context.</summary>
    public static int CountSameContext(ReadOnlySpan<DeliveredEvent> events)
    {
        int count = 0;
        while (count < events.Length && EventContext.HaveSameRequestContext(events[0].Context, events[count].Context))
            count++;
        return count;
    }
}

/// <summary>The reply to a delivery.</summary>
/// <param name="Handled">The number of leading events that are done. The sender delivers the others again.</param>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.DeliveryResult")]
internal readonly record struct DeliveryResult([property: Id(0)] int Handled)
{
    private const int MaxFailureLength = 1000;
    private const int MaxDetailsLength = 8000;

    /// <summary>The consumer is still handling an earlier call, or has rewound or unsubscribed.</summary>
    public static DeliveryResult Deferred => new(0) { IsDeferred = true };

    [Id(1)]
    public bool IsDeferred { get; init; }

    /// <summary>The reason why the events after the handled ones failed, or null.</summary>
    [Id(2)]
    public string? Failure { get; init; }

    /// <summary>The number of events that failed together.</summary>
    [Id(3)]
    public int Failed { get; init; }

    /// <summary>The exception of a failure with its stack trace, the reason for a deferral, or null.</summary>
    [Id(4)]
    public string? Details { get; init; }

    /// <summary>Whether the consumer handles <see cref="EventDelivery.MixedEvents"/>, so that they are worth sending.</summary>
    [Id(5)]
    public bool AcceptsMixedEvents { get; init; }

    public static DeliveryResult Fail(string reason, int handled = 0, int failed = 1) =>
        new(handled) { Failure = Cut(reason, MaxFailureLength), Failed = failed };

    public static DeliveryResult Fail(Exception error, int handled = 0, int failed = 1) =>
        Fail(Summarize(error), handled, failed) with { Details = Cut(error.ToString(), MaxDetailsLength) };

    /// <summary>Returns the result of an error that costs no attempt.</summary>
    public static DeliveryResult Defer(Exception error, int handled = 0) =>
        new(handled) { IsDeferred = true, Details = Cut(Summarize(error), MaxFailureLength) };

    private static string Summarize(Exception error) => $"{error.GetType().FullName}: {error.Message}";

    private static string Cut(string text, int length) => text.Length > length ? text[..length] : text;
}
