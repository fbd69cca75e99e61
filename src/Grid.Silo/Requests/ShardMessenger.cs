using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Replication.Transactions;
using Grid.Silo.Contracts;
using Grid.Silo.Primaries;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Silo.Requests;

/// <summary>
/// Carries the messages of transactions: in this process, on the direct connection to the primary's silo, or else as a grain call.
/// </summary>
/// <remarks>
/// Thread-safe. The messages of one read leave together when its <see cref="FlushScope"/> ends, without a thread switch. A message that
/// cannot be delivered is dropped, because the protocol repeats it.
/// </remarks>
internal sealed class ShardMessenger(LocalShards shards, PrimaryMap primaries, ISiloConnections connections, IGrainFactory grains)
    : IShardMessenger, IFlushable, IThreadPoolWorkItem
{
    /// <summary>The size of the queued messages, and of those in grain calls, from which further ones are dropped.</summary>
    private const int MaxWaitingBytes = 128 << 20;

    /// <summary>Each grain call counts as at least this size, which limits their number.</summary>
    private const int MinCallBytes = 16 << 10;

    /// <summary>How often one thread delivers the local messages that the previous ones have caused, before it returns to its own work.</summary>
    private const int MaxRounds = 8;

    private readonly Lock _lock = new();
    private PooledBuffer? _local;
    private bool _isFlushDue;
    private long _callBytes;

    public void Send(int shard, ReadOnlySpan<byte> message)
    {
        if (shards.Find(shard) is null && Connection(shard)?.TryPost(FrameKind.ShardMessage, shard, message) is true)
            return;
        lock (_lock)
        {
            if ((_local ??= PooledBuffer.Rent(1024)).Length > MaxWaitingBytes)
                return;
            _local.WriteVarInt(shard);
            _local.WriteBytes(message);
            if (_isFlushDue)
                return;
            _isFlushDue = true;
        }

        if (!FlushScope.TryDefer(this))
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: true);
    }

    /// <summary>Passes a message to its primary. The grain call finds one that is elsewhere, and starts one that is missing.</summary>
    public void Deliver(int shard, ReadOnlySpan<byte> message)
    {
        if (shards.Find(shard) is { } host)
            host.Receive(message);
        else if (Volatile.Read(ref _callBytes) <= MaxWaitingBytes)
            _ = CallAsync(shard, message.ToArray());
    }

    /// <summary>Delivers the queued messages.</summary>
    public void Flush()
    {
        using FlushScope scope = FlushScope.Begin();
        for (int round = 0; round < MaxRounds; round++)
        {
            if (Take() is not { } messages)
                return;
            for (SpanReader reader = new(messages.Span); reader.Remaining > 0;)
                Deliver(reader.ReadVarInt(), reader.ReadBytes());
            messages.Release();
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    void IThreadPoolWorkItem.Execute() => Flush();

    private RequestConnection? Connection(int shard) => primaries.SiloOf(shard) is { } silo ? connections.Find(silo) : null;

    private PooledBuffer? Take()
    {
        lock (_lock)
        {
            PooledBuffer? messages = _local;
            (_local, _isFlushDue) = (null, messages is not null);
            return messages;
        }
    }

    private async Task CallAsync(int shard, byte[] message)
    {
        int bytes = Math.Max(message.Length, MinCallBytes);
        Interlocked.Add(ref _callBytes, bytes);
        try
        {
            // Replication opens connections only between the silos that share a shard.
            if (primaries.SiloOf(shard) is { } silo && shards.Find(shard) is null)
                _ = connections.Want(silo);
            await grains.GetGrain<IShardReplicationGrain>(shard).ReceiveAsync(message).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // The shard has no primary, which its supervisor reports.
        }
        finally
        {
            Interlocked.Add(ref _callBytes, -bytes);
        }
    }
}
