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
/// <param name="dispatcher">Executes the batches.</param>
/// <param name="elsewhere">Forwards the batches of shards on other silos.</param>
internal abstract class ServedBatches(ConnectionContext context, IWorkQueue work, BatchDispatcher dispatcher, IShardTransport elsewhere)
    : ServedConnection(context.Transport, work, fault => context.Abort(new ConnectionAbortedException("Failed to write to the connection.", fault)))
{
    /// <summary>The total size of the batches without a reply, from which further ones are rejected as overload.</summary>
    private const long MaxOpenBytes = 64L << 20;

    /// <summary>Each batch counts as at least this size, which limits their number.</summary>
    private const int MinBatchBytes = (int)(MaxOpenBytes / (2 * RequestTable.MaxRequests));

    private readonly BatchPrefetcher _prefetcher = dispatcher.CreatePrefetcher();
    private readonly SocketConnection? _socket = context as SocketConnection;
    private long _openBytes;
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
        if (request.Kind is FrameKind.Reads or FrameKind.Query)
        {
            _batchesInRead++;
            if (IsCongested)
                Read(request, static _ => false);
            else
                Read(request);
            return;
        }

        if (request.Kind == FrameKind.Lane)
        {
            Lane = request.Id;
            _socket?.MoveToLane(Lane);
            return;
        }

        if (request.Kind != FrameKind.Batch)
            throw new InvalidDataException($"Received a {request.Kind} frame, which this connection does not accept.");
        _batchesInRead++;
        if (_isPrefetching)
            _prefetcher.BeforeBatch();
        PendingBatch pending = new(this, request.Id, request.Payload.Length);
        if (Interlocked.Add(ref _openBytes, pending.Weight) <= MaxOpenBytes && !IsCongested)
            Admit(pending, BatchBytes.Borrow(request.Payload));
        else
            pending.Complete(ReplyHeader.Refusal(BatchStatus.Overloaded, 0, "Too many requests of this connection are waiting; try again."));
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

    /// <summary>Answers a request with direct reads or a direct query.</summary>
    protected virtual void Read(in Frame request) => Read(request, static _ => true);

    /// <summary>Answers such a request, and declines what <paramref name="mayRead"/> does not allow.</summary>
    protected void Read(in Frame request, ReadExecutor.MayRead mayRead)
    {
        if (request.Kind == FrameKind.Query)
            Reply(request.Id, dispatcher.Reads.Queries.Execute(request.Payload, mayRead, _readAt).HandOver());
        else
            Reply(request.Id, dispatcher.Reads.Execute(request.Payload, mayRead, _readAt));
    }

    /// <summary>Decides whether a batch is executed. Takes ownership of the buffer.</summary>
    protected virtual void Admit(PendingBatch pending, BatchBytes batch) => Execute(pending, batch);

    /// <summary>Called once for each batch, on any thread, before its reply is sent.</summary>
    protected virtual void OnCompleted(PendingBatch pending)
    {
    }

    /// <summary>Executes a batch and takes ownership of the buffer.</summary>
    protected void Execute(PendingBatch pending, BatchBytes batch) => dispatcher.Dispatch(pending, batch, elsewhere);

    /// <summary>Ends a batch without a reply.</summary>
    protected void Reject(PendingBatch pending, string reason)
    {
        Release(pending);
        Fail(pending.Id, reason);
    }

    private void Release(PendingBatch pending)
    {
        Interlocked.Add(ref _openBytes, -pending.Weight);
        OnCompleted(pending);
    }

    /// <summary>A batch that awaits its reply.</summary>
    protected sealed class PendingBatch(ServedBatches connection, int id, int bytes) : ReplyToken(connection._readAt)
    {
        public int Id => id;

        public int Bytes => bytes;

        public int Weight => Math.Max(bytes, MinBatchBytes);

        /// <summary>Gets or sets whether the batch counts toward the limits of its client.</summary>
        public bool IsLimited { get; set; }

        public override int MaxPrefetchedOperations => BatchPrefetcher.MaxOperations;

        protected override void Answer(PooledBuffer reply)
        {
            if (reply.Length > 0)
            {
                connection.Release(this);

                // The connection releases a reference after it has copied or retained the bytes. This one keeps the buffer for reuse.
                connection.Reply(id, reply.Retain());
                reply.Recycle();
                return;
            }

            reply.ReleaseReceived();
            connection.Reject(this, "The silo forwarded the batch and received no reply.");
        }
    }
}
