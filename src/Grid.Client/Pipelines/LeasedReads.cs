using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Executes gets and peeks of primaries in this process on the calling thread, without a batch, a lock or a reservation.</summary>
/// <remarks>
/// Such a read must not overtake an earlier operation, so it requires that the client has nothing outstanding for its shard. Otherwise, or
/// if the primary declines it, the read uses the shard's pipeline. See also <see cref="DirectReads.Allows"/>.
/// </remarks>
internal static class LeasedReads
{
    private const int MaxKeptBytes = 64 * 1024;

    [ThreadStatic]
    private static PooledBuffer? _spare;

    /// <summary>Reads a key and passes the result to its call. Returns false if the primary declines.</summary>
    /// <param name="local">The primaries.</param>
    /// <param name="shard">The key's shard, whose gate must be idle.</param>
    /// <param name="routingVersion">The version of the routing that chose the shard.</param>
    /// <param name="operation">The call, which its caller does not await yet.</param>
    /// <param name="index">The key's index within the call.</param>
    /// <param name="key">The key.</param>
    /// <param name="isLast">Whether this result ended the call, which must then be completed.</param>
    public static bool TryRead(
        ILocalShards local, int shard, long routingVersion, PendingOperation operation, int index, ReadOnlySpan<byte> key, out bool isLast)
    {
        // A deserializer can start another read on this thread.
        PooledBuffer buffer = _spare ?? PooledBuffer.Rent(1024);
        _spare = null;
        bool isRead = local.TryRead(shard, operation.Keyspace, key, operation.Kind, routingVersion, buffer);
        SpanReader result = new(buffer.Span);
        isLast = isRead && operation.Accept(index, shard, OperationResult.Read(ref result));
        if (buffer.Capacity <= MaxKeptBytes && buffer.TryClear())
            _spare = buffer;
        else
            buffer.Release();
        return isRead;
    }
}
