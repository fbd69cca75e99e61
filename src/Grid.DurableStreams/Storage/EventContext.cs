namespace Grid.DurableStreams.Storage;

/// <summary>The ambient values that flow from the producer of an event to its consumers. Each is empty if the producer had none.</summary>
/// <param name="TraceParent">The W3C ID of the producer's span.</param>
/// <param name="TraceState">The W3C trace state.</param>
/// <param name="RequestContext">The serialized entries of Orleans' request context.</param>
[GenerateSerializer]
[Immutable]
[Alias("Grid.DurableStreams.EventContext")]
internal sealed record EventContext(
    [property: Id(0)] string TraceParent, [property: Id(1)] string TraceState, [property: Id(2)] ReadOnlyMemory<byte> RequestContext)
{
    public static bool HaveSameRequestContext(EventContext? left, EventContext? right) =>
        (left?.RequestContext ?? default).Span.SequenceEqual((right?.RequestContext ?? default).Span);

    public static EventContext? Read(BinaryReader reader) =>
        reader.ReadBoolean() ? new EventContext(reader.ReadString(), reader.ReadString(), reader.ReadSlice()) : null;

    public static void Write(BinaryWriter writer, EventContext? context)
    {
        writer.Write(context is not null);
        if (context is null)
            return;
        writer.Write(context.TraceParent);
        writer.Write(context.TraceState);
        writer.WriteBytes(context.RequestContext.Span);
    }
}
