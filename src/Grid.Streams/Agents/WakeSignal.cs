using Grid.Streams.Queues;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace Grid.Streams.Agents;

/// <summary>The signal that a pulling agent reads from its queue when a stream has items to deliver. It is never serialized.</summary>
internal sealed class WakeSignal(StreamQueue stream) : IBatchContainer
{
    // The token is ignored, because cursors start at the oldest unacknowledged item.
    private static readonly EventSequenceTokenV2 AnyToken = new(0);

    /// <summary>The stream that has items.</summary>
    public StreamQueue Stream => stream;

    /// <inheritdoc/>
    public StreamId StreamId => stream.Id;

    /// <inheritdoc/>
    public StreamSequenceToken SequenceToken => AnyToken;

    /// <inheritdoc/>
    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>() => [];

    /// <inheritdoc/>
    public bool ImportRequestContext() => false;
}
