using System.Diagnostics;
using Grid.DurableStreams.Storage;
using Orleans.Serialization;

namespace Grid.DurableStreams.Producers;

/// <summary>Serializes events and their ambient context. Thread-safe.</summary>
internal sealed class EventSerializer(Serializer serializer)
{
    private const int MaxTraceStateLength = 512;

    private readonly Serializer<object?> _events = serializer.GetSerializer<object?>();

    /// <summary>Includes the event's type, so that a filter or a consumer of a base type can read it.</summary>
    public ReadOnlyMemory<byte> Serialize<T>(T item) => _events.SerializeToArray(item);

    public T Deserialize<T>(ReadOnlyMemory<byte> payload) => _events.Deserialize(payload.Span) switch
    {
        T item => item,
        null when default(T) is null => default!,
        var other => throw new InvalidCastException($"The event is {other?.GetType().FullName ?? "null"}, but the observer expects {typeof(T)}."),
    };

    public EventContext? CaptureContext()
    {
        Dictionary<string, object>? entries = null;
        foreach ((string key, object value) in RequestContext.Entries)
        {
            // Orleans' own entries describe the producer's call chain.
            if (key is not (['#', ..] or "traceparent" or "tracestate"))
                (entries ??= [])[key] = value;
        }

        Activity? span = Activity.Current is { IdFormat: ActivityIdFormat.W3C } current ? current : null;
        if (entries is null && span is null)
            return null;
        string state = span?.TraceStateString is { Length: <= MaxTraceStateLength } text ? text : "";
        return new EventContext(span?.Id ?? "", state, entries is null ? [] : serializer.SerializeToArray(entries));
    }

    /// <summary>Adds the producer's entries to the request context. Call this in an async method, whose end restores the context.</summary>
    public void RestoreRequestContext(EventContext? context)
    {
        if (context is not { RequestContext.IsEmpty: false })
            return;
        foreach ((string key, object value) in serializer.Deserialize<Dictionary<string, object>>(context.RequestContext.Span)!)
            RequestContext.Set(key, value);
    }
}
