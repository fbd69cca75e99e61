namespace Grid.Harness.Chaos.Delivery;

/// <summary>The value of an event or job.</summary>
/// <param name="Producer">The producer's name, which has no spaces and is unique in the run.</param>
/// <param name="Number">The position among the producer's items, starting at 1.</param>
[GenerateSerializer, Immutable]
internal sealed record NumberedItem([property: Id(0)] string Producer, [property: Id(1)] long Number);
