using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Executes reads of one key on the copies in this process, on the calling thread and without a batch or a reservation.</summary>
/// <remarks>
/// Such a read must not overtake an earlier operation, so it requires that no outstanding call can touch its key. Otherwise, or if the
/// copy declines it, the read goes to the primary.
/// </remarks>
internal static class LeasedReads
{
    private const int MaxKeptBytes = 64 * 1024;

    [ThreadStatic]
    private static PooledBuffer? _spare;

    /// <summary>Returns whether an operation is a read of one key that its starting thread may complete.</summary>
    public static bool Allows(PendingOperation operation, in Operation data) => operation.CanReadDirectly && data.Kind switch
    {
        OperationKind.Get or OperationKind.Peek => true,
        OperationKind.ReadCommand => data is { Scope: OperationScope.Key, Key.IsEmpty: false } && operation is { Recipient: null, Keys: null },
        _ => false,
    };

    /// <summary>Returns whether an operation may use the <see cref="ILeasedCache"/>.</summary>
    public static bool AllowsCache(PendingOperation operation) =>
        operation is { Kind: OperationKind.Get or OperationKind.Peek, CanReadDirectly: true };

    /// <summary>Reads a key and passes the result to its call, unless the copy declines.</summary>
    /// <param name="local">The copies.</param>
    /// <param name="shard">The key's shard.</param>
    /// <param name="routingVersion">The version of the routing that chose the shard.</param>
    /// <param name="operation">The call, which its caller does not await yet.</param>
    /// <param name="index">The key's index within the call.</param>
    /// <param name="data">The read.</param>
    /// <param name="isLast">Whether this result ended the call, which must then be completed.</param>
    public static ReadDecline Read(
        ILocalShards local, int shard, long routingVersion, PendingOperation operation, int index, in Operation data, out bool isLast)
    {
        // A batch gives a traced read the spans of its primary, and costs little if that is in this process.
        isLast = false;
        if (operation.Span is not null && local.Contains(shard))
            return ReadDecline.NeedsPrimary;

        // A deserializer can start another read on this thread.
        PooledBuffer buffer = _spare ?? PooledBuffer.Rent(1024);
        _spare = null;
        ReadDecline decline = local.Read(shard, operation.Keyspace, data, routingVersion, buffer);
        SpanReader result = new(buffer.Span);
        isLast = decline == ReadDecline.None && operation.Accept(index, shard, OperationResult.Read(ref result));
        if (buffer.Capacity <= MaxKeptBytes && buffer.TryClear())
            _spare = buffer;
        else
            buffer.Release();
        return decline;
    }
}
