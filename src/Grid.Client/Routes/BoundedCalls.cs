using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Routes;

/// <summary>Limits the bytes of the grain calls that have no route, because Orleans queues calls without a limit. Thread-safe.</summary>
/// <remarks>A rejected batch stays in its pipeline, which retries it with backoff until its callers time out.</remarks>
/// <param name="calls">Makes the calls.</param>
/// <param name="maxBytes">The size of the unanswered batches from which further ones are rejected.</param>
internal sealed class BoundedCalls(IShardTransport calls, long maxBytes) : IShardTransport
{
    /// <summary>The limit of a client whose calls that discover routes wait behind these.</summary>
    public const long MaxBytesDuringDiscovery = 2L << 20;

    /// <summary>The limit of a silo, and of a client that uses no routes.</summary>
    public const long MaxBytes = 32L << 20;

    /// <summary>Requests up to this size count as that much, and separately, so that large ones cannot block them.</summary>
    private const int SmallBytes = 1024;

    private long _smallBytes;
    private long _largeBytes;

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        // A poll would keep its share while it waits at the silo. A feed has only one in flight.
        if (IsPoll(request.Span))
            return calls.ExecuteAsync(shard, request);
        int bytes = Math.Max(request.Length, SmallBytes);
        try
        {
            if (Interlocked.Add(ref CounterOf(bytes), bytes) - bytes >= maxBytes)
                throw new RequestLostException("Too many requests are waiting for the network.");
            return ReleaseAfterAsync(calls.ExecuteAsync(shard, request), bytes);
        }
        catch
        {
            Release(bytes);
            throw;
        }
    }

    /// <summary>Returns whether a request is a long poll. Inquiries are also unordered, but have no operations.</summary>
    public static bool IsPoll(ReadOnlySpan<byte> request) => RequestHeader.IsUnordered(request) && RequestHeader.ReadCount(request) > 0;

    private async ValueTask<PooledBuffer> ReleaseAfterAsync(ValueTask<PooledBuffer> call, int bytes)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        finally
        {
            Release(bytes);
        }
    }

    private void Release(int bytes) => Interlocked.Add(ref CounterOf(bytes), -bytes);

    private ref long CounterOf(int bytes) => ref bytes == SmallBytes ? ref _smallBytes : ref _largeBytes;
}
