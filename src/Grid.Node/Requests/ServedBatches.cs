using System.Buffers;
using System.Diagnostics;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Node.Requests;

/// <summary>Executes the batches of one connection on the thread that reads it, and sends each reply when its shard releases it.</summary>
/// <param name="context">The connection.</param>
/// <param name="work">Writes the replies that become ready later.</param>
/// <param name="handler">Executes the requests.</param>
internal abstract class ServedBatches(ConnectionContext context, IWorkQueue work, RequestHandler handler)
    : ServedConnection(context.Transport, work, fault => context.Abort(new ConnectionAbortedException("Failed to write to the connection.", fault)))
{
    /// <summary>The total size of the small batches without a reply, from which further ones are rejected as overload.</summary>
    private const long MaxOpenBytes = 64L << 20;

    /// <summary>The same for large batches. They have their own limit, because one of them can exceed that of the small ones.</summary>
    private const long MaxOpenLargeBytes = 256L << 20;

    /// <summary>Each batch counts as at least this size, which limits their number.</summary>
    private const int MinBatchBytes = (int)(MaxOpenBytes / (2 * RequestTable.MaxRequests));

    private readonly BatchPrefetcher _prefetcher = handler.CreatePrefetcher();
    private readonly PartAssembler _parts = new();
    private readonly SocketConnection? _socket = context as SocketConnection;
    private long _openBytes;
    private long _openLargeBytes;
    private long _readAt;
    private int _batchesInRead;
    private bool _isPrefetching;

    /// <summary>The lane for which the other side has opened the connection, or 0 if it has named none.</summary>
    public int Lane { get; private set; }

    protected override void BeginRead(ReadOnlySequence<byte> input)
    {
        _readAt = Stopwatch.GetTimestamp();
        _isPrefetching = BatchPrefetcher.IsUsefulFor(input);
        if (_isPrefetching)
            _prefetcher.Begin(input);
    }

    protected override void Handle(in Frame request)
    {
        switch (request.Kind)
        {
            case FrameKind.Batch:
                if (_isPrefetching)
                    _prefetcher.BeforeBatch();
                Execute(request.Id, BatchBytes.Borrow(request.Payload));
                break;
            case FrameKind.Reads or FrameKind.Query:
                Read(request);
                break;
            case FrameKind.BatchPart:
                if (_parts.Add(request.Payload) is { } batch)
                    Execute(request.Id, batch);
                else
                    Reply(request.Id, []);
                break;
            case FrameKind.Lane:
                Lane = request.Id;
                _socket?.MoveToLane(Lane);
                break;
            default:
                throw new InvalidDataException($"Received a {request.Kind} frame, which this connection does not accept.");
        }
    }

    protected override void EndRead()
    {
        if (_isPrefetching)
            _prefetcher.End();
        if (_batchesInRead > 0)
            OnBatchesRead(_batchesInRead);
        _batchesInRead = 0;
    }

    /// <summary>Called after the batches of one read have been executed or queued. A request with direct reads counts as a batch.</summary>
    protected abstract void OnBatchesRead(int batches);

    private void Read(in Frame request)
    {
        _batchesInRead++;
        BatchBytes reply = IsCongested ? handler.Decline(request, _readAt) : handler.Read(request, _readAt);
        if (reply.Buffer is { } owned)
            Reply(request.Id, owned);
        else
            Reply(request.Id, reply.Span);
    }

    private void Execute(int id, in BatchBytes batch)
    {
        _batchesInRead++;
        PendingBatch pending = new(this, id, batch.Length);
        if (pending.Open() && !IsCongested)
            handler.Execute(pending, batch);
        else
            pending.Refuse(batch, BatchStatus.Overloaded, "Too many requests of this connection are waiting; try again.");
    }

    private sealed class PendingBatch(ServedBatches connection, int id, int bytes) : ServedBatch(bytes, connection._readAt)
    {
        public override int MaxPrefetchedOperations => BatchPrefetcher.MaxOperations;

        private int Weight => Math.Max(Bytes, MinBatchBytes);

        private ref long OpenBytes => ref IsLarge ? ref connection._openLargeBytes : ref connection._openBytes;

        /// <summary>Counts the batch until it ends, and returns whether the connection is within its limit.</summary>
        public bool Open() => Interlocked.Add(ref OpenBytes, Weight) <= (IsLarge ? MaxOpenLargeBytes : MaxOpenBytes);

        public override void Fail(string reason)
        {
            Release();
            connection.Fail(id, reason);
        }

        protected override void Answer(PooledBuffer reply)
        {
            if (reply.Length == 0)
            {
                reply.ReleaseReceived();
                Fail("The silo forwarded the batch and received no reply.");
                return;
            }

            Release();

            // The connection releases a reference after it has copied or retained the bytes. This one keeps the buffer for reuse.
            connection.Reply(id, reply.Retain());
            reply.Recycle();
        }

        private void Release()
        {
            Interlocked.Add(ref OpenBytes, -Weight);
            Quota?.Dispose();
        }
    }
}
