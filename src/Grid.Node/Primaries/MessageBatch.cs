using System.Runtime.InteropServices;
using Grid.Formats.Buffers;

namespace Grid.Node.Primaries;

/// <summary>Collects the messages of transactions, so that each shard handles its share in one step and sends one item to its replicas.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class MessageBatch
{
    private const int MaxMessagesPerStep = 64;
    private const int MaxRetainedBytes = 256 << 10;

    /// <summary>For each message, its shard in the upper half and its index in the lower half, so that sorting keeps their order.</summary>
    private readonly List<long> _order = [];
    private readonly List<Range> _ranges = [];
    private PooledBuffer _bytes = PooledBuffer.Rent(1024);

    /// <summary>Receives consecutive messages for one shard.</summary>
    public delegate void Receiver(int shard, ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> messages);

    public bool IsEmpty => _order.Count == 0;

    public int Bytes => _bytes.Length;

    public void Add(int shard, ReadOnlySpan<byte> message)
    {
        _bytes.Write(message);
        _order.EnsureCapacity(_order.Count + 1);
        _ranges.Add((_bytes.Length - message.Length).._bytes.Length);
        _order.Add(((long)shard << 32) | (uint)_order.Count);
    }

    /// <summary>Passes on and removes all messages. The receiver must not add any to this batch.</summary>
    public void Drain(Receiver receiver)
    {
        Span<long> order = CollectionsMarshal.AsSpan(_order);
        Span<Range> ranges = CollectionsMarshal.AsSpan(_ranges);
        order.Sort(ranges);
        try
        {
            for (int start = 0, end; start < order.Length; start = end)
            {
                int shard = (int)(order[start] >> 32);
                end = start + 1;
                while (end < order.Length && end - start < MaxMessagesPerStep && order[end] >> 32 == shard)
                    end++;
                receiver(shard, _bytes.Span, ranges[start..end]);
            }
        }
        catch (OutOfMemoryException)
        {
            // The senders repeat the remaining messages.
        }
        finally
        {
            Clear();
        }
    }

    private void Clear()
    {
        _order.Clear();
        _ranges.Clear();
        _bytes.Truncate(0);
        if (_bytes.Capacity <= MaxRetainedBytes)
            return;
        _bytes.Release();
        _bytes = PooledBuffer.Rent(1024);
    }
}
