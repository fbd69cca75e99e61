using Grid.Node.Copies;
using Grid.Node.Primaries;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Replication.Transactions;
using Grid.Silo.Contracts;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Silo.Requests;

/// <summary>
/// Carries the messages of transactions: in this process, on the direct connection to the primary's silo, or else as a grain call.
/// </summary>
/// <remarks>
/// Thread-safe. The messages of one read are delivered or leave together when its <see cref="FlushScope"/> ends, without a thread switch. A
/// message that cannot be delivered is dropped, because the protocol repeats it.
/// </remarks>
internal sealed class ShardMessenger : IShardMessenger
{
    /// <summary>The size of the messages in grain calls from which further ones are dropped.</summary>
    private const int MaxCallBytes = 128 << 20;

    /// <summary>Each grain call counts as at least this size, which limits their number.</summary>
    private const int MinCallBytes = 16 << 10;

    private readonly LocalShards _shards;
    private readonly CopyHost _copies;
    private readonly PrimaryMap _primaries;
    private readonly ISiloConnections _connections;
    private readonly IGrainFactory _grains;
    private readonly MessagesInTransit _inTransit;
    private readonly SiloClock _clock;

    /// <summary>A thread always uses the same queue, and threads rarely share one, so that they deliver in parallel.</summary>
    private readonly MessageQueue[] _queues;
    private long _callBytes;

    public ShardMessenger(
        LocalShards shards, CopyHost copies, PrimaryMap primaries, ISiloConnections connections, IGrainFactory grains, TimeProvider time)
    {
        _shards = shards;
        _copies = copies;
        _primaries = primaries;
        _connections = connections;
        _grains = grains;
        _inTransit = new MessagesInTransit(time);
        _clock = SiloClock.Of(time);
        _queues = [.. Enumerable.Range(0, 4 * Environment.ProcessorCount).Select(_ => new MessageQueue(Deliver, ThreadPoolWorkQueue.Instance))];
    }

    public void Send(int shard, ReadOnlySpan<byte> message)
    {
        if (_shards.Find(shard) is not null || !TryPost(shard, message))
            Receive(shard, message);
    }

    public ShardCopy? FindLocalCopy(int shard)
    {
        _copies.Reads.Note();
        return _copies.Find(shard) is { IsFreed: false } hosted ? hosted.Copy : null;
    }

    public Instant? ReadClock() => _clock.Now;

    /// <summary>Queues a message for a primary that is probably on this silo. It never uses a connection, so messages cannot circle.</summary>
    public void Receive(int shard, ReadOnlySpan<byte> message) => _queues[Environment.CurrentManagedThreadId % _queues.Length].Add(shard, message);

    /// <summary>The grain call finds a primary that is elsewhere, and starts one that is missing.</summary>
    private void Deliver(int shard, ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> messages)
    {
        if (_shards.Find(shard) is { } host)
        {
            host.Receive(bytes, messages);
            return;
        }

        foreach (Range message in messages)
        {
            MessagesInTransit.Key? key = MessagesInTransit.KeyOf(_primaries.NextHopOf(shard), shard, bytes[message]);
            if (Volatile.Read(ref _callBytes) > MaxCallBytes || _inTransit.Contains(key))
                continue;
            Task call = CallAsync(shard, bytes[message].ToArray());
            if (key is not null)
                _ = _inTransit.TrackAsync(key.Value, call);
        }
    }

    /// <returns>True if the message is on its way to the primary's silo.</returns>
    private bool TryPost(int shard, ReadOnlySpan<byte> message)
    {
        if (_primaries.NextHopOf(shard) is not { } silo)
            return false;
        MessagesInTransit.Key? key = MessagesInTransit.KeyOf(silo, shard, message);
        if (_inTransit.Contains(key))
            return true;
        RequestConnection? connection = _connections.Find(silo, shard);
        if (connection is null || !connection.TryPost(FrameKind.ShardMessage, shard, message))
            return false;
        if (key is not null)
            _ = _inTransit.TrackAsync(key.Value, connection.WhenReceivedAsync());
        return true;
    }

    private async Task CallAsync(int shard, byte[] message)
    {
        int bytes = Math.Max(message.Length, MinCallBytes);
        Interlocked.Add(ref _callBytes, bytes);
        try
        {
            // Replication opens connections only between the silos that share a shard.
            if (_primaries.NextHopOf(shard) is { } silo && _shards.Find(shard) is null)
                _ = _connections.Want(silo);
            await _grains.GetGrain<IShardReplicationGrain>(shard).ReceiveAsync(message).ConfigureAwait(false);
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
