using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Pipelines;

/// <summary>One read in a <see cref="ReadFrame"/>.</summary>
/// <param name="Operation">The call, or null after it has timed out.</param>
/// <param name="Index">The read's index within the call.</param>
/// <param name="Shard">The shard whose gate it passed.</param>
/// <param name="KeySlot">The slot in which <see cref="OutstandingKeys"/> counts it, or -1.</param>
internal record struct DirectRead(PendingOperation? Operation, int Index, int Shard, int KeySlot);

/// <summary>The direct reads that are sent in one request, and the calls that wait for them. Its queue guards all state.</summary>
internal sealed class ReadFrame(ReadQueue queue) : IReplyReceiver
{
    private const int MaxReads = 1024;

    /// <summary>The size at which a request is full. The connection copies a request of this size instead of holding on to it.</summary>
    private const int MaxBytes = 12 * 1024;
    private const int InitialBytes = 128;

    private DirectRead[] _reads = new DirectRead[2];
    private DirectReadWriter _writer;
    private int _count;

    public PooledBuffer Request { get; private set; } = PooledBuffer.Rent(InitialBytes);

    /// <summary>The reads in request order.</summary>
    public Span<DirectRead> Reads => _reads.AsSpan(0, _count);

    /// <summary>The total <see cref="Batch.SizeOf(in Operation)"/> of the reads.</summary>
    public long Bytes { get; private set; }

    public long EarliestDeadlineMs { get; private set; }

    /// <summary>The next frame of the queue, or of its pool.</summary>
    public ReadFrame? Next { get; set; }

    /// <summary>Whether the reads have been answered or returned to their pipelines.</summary>
    public bool IsSettled { get; set; }

    public bool IsFull => _count == MaxReads || Request.Length >= MaxBytes;

    /// <summary>Starts an empty request.</summary>
    public void Open(long routingVersion)
    {
        _writer = new DirectReadWriter(Request, routingVersion);
        (Bytes, EarliestDeadlineMs, IsSettled, Next) = (0, long.MaxValue, false, null);
    }

    public void Add(in DirectRead read, in Operation data)
    {
        if (_count == _reads.Length)
            Array.Resize(ref _reads, _count * 2);
        _writer.Write(read.Operation!.Keyspace, data.Kind, data.Key);
        _reads[_count++] = read;
        Bytes += Batch.SizeOf(data);
        EarliestDeadlineMs = Math.Min(EarliestDeadlineMs, read.Operation.DeadlineMs);
    }

    /// <summary>Empties the frame for reuse.</summary>
    public void Clear()
    {
        Reads.Clear();
        _count = 0;
        if (Request.Capacity <= 2 * MaxBytes && Request.TryClear())
            return;
        Request.Release();
        Request = PooledBuffer.Rent(InitialBytes);
    }

    public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => queue.OnReply(this, reply, ref continuations);

    public void OnFault(Exception fault, bool wasSent) => queue.OnFault(this);
}
