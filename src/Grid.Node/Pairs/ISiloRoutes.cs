using Grid.Transport;

namespace Grid.Node.Pairs;

/// <summary>Takes the requests of other silos that may concern a primary elsewhere, and counts all requests. Thread-safe.</summary>
internal interface ISiloRoutes
{
    /// <summary>Reaches the shards that have moved away.</summary>
    IShardTransport Elsewhere { get; }

    /// <summary>Delivers a transaction's message to a shard's primary. The bytes are valid only during the call.</summary>
    void ReceiveMessage(int shard, ReadOnlySpan<byte> message);

    /// <summary>Counts the batches that a connection has read at once.</summary>
    void CountRead(int batches, int lane);
}
