using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Streams.Queues;
using Grid.Transport.Frames;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Pairs;

/// <summary>
/// Passes the items that <see cref="StreamRoutes"/> sends to this silo's stream provider. src/docs/reference/formats.md describes the frames.
/// </summary>
/// <param name="services">Provides the inbox. The provider sends on this silo's connections, so it is resolved on first use.</param>
/// <param name="time">The clock.</param>
internal sealed class StreamFrames(IServiceProvider services, TimeProvider time) : IStreamReceiver
{
    /// <summary>The maximum encoded size of a replication stream's ID, whose key has a shard number and a silo's address.</summary>
    public const int MaxIdBytes = 128;

    private IStreamInbox Inbox => field ??= services.GetRequiredKeyedService<IStreamInbox>(GridConstants.StreamProvider);

    /// <summary>Encodes the stream ID that precedes an item.</summary>
    public static byte[] WriteId(StreamId stream)
    {
        PooledBuffer buffer = PooledBuffer.Rent(MaxIdBytes);
        buffer.WriteBytes(stream.Namespace.Span);
        buffer.WriteBytes(stream.Key.Span);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    /// <inheritdoc/>
    /// <exception cref="MalformedException">The frame ends within the stream's ID.</exception>
    public Task<byte[]> ReceiveAsync(in Frame frame)
    {
        long receivedAt = time.GetTimestamp();
        Span<byte> head = stackalloc byte[Math.Min(frame.PayloadBytes, MaxIdBytes)];
        frame.CopyPayload(0, head);
        SpanReader reader = new(head);
        StreamId stream = StreamId.Create(reader.ReadBytes(), reader.ReadBytes());
        int idBytes = head.Length - reader.Remaining;
        PooledBuffer item = PooledBuffer.Rent(frame.PayloadBytes - idBytes);
        item.Advance(frame.PayloadBytes - idBytes);
        frame.CopyPayload(idBytes, item.WritableSpan);
        return ConfirmAsync(Inbox.DeliverAsync(stream, item), receivedAt);
    }

    /// <summary>Returns the processing time, which the sender subtracts from the round trip to measure the link.</summary>
    private async Task<byte[]> ConfirmAsync(Task delivery, long receivedAt)
    {
        await delivery.ConfigureAwait(false);
        byte[] receipt = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(receipt, time.GetElapsedTime(receivedAt).Ticks);
        return receipt;
    }
}
