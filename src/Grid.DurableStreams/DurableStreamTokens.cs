using Grid.DurableStreams.Storage;
using Orleans.Streams;

namespace Grid.DurableStreams;

/// <summary>Provides tokens with a special meaning for durable streams.</summary>
public static class DurableStreamTokens
{
    /// <summary>Gets the token that starts a subscription at the oldest retained event of its stream. It is never trimmed.</summary>
    public static StreamSequenceToken Earliest { get; } = default(EventPosition).ToToken();
}
