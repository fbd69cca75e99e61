using System.Diagnostics;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Telemetry;
using Grid.Silo.Telemetry;

namespace Grid.Node.Primaries;

/// <summary>
/// The token that represents a pending request in the state machine. Only the first reply is delivered; later ones are discarded.
/// </summary>
/// <param name="arrivedAt">The <see cref="Stopwatch"/> timestamp of the request's arrival.</param>
internal abstract class ReplyToken(long arrivedAt)
{
    private int _answered;
    private BatchTally _tally = new(arrivedAt);

    protected ReplyToken()
        : this(Stopwatch.GetTimestamp())
    {
    }

    /// <summary>The outcomes of the request's operations. Not thread-safe.</summary>
    public ref BatchTally Tally => ref _tally;

    public bool IsAnswered => Volatile.Read(ref _answered) != 0;

    /// <summary>The request's spans, or null if it is not traced.</summary>
    public BatchTrace? Trace { get; set; }

    /// <summary>Delivers the reply and transfers its ownership to the caller. The caller's code does not run inline.</summary>
    /// <param name="reply">The reply.</param>
    /// <param name="meter">Counts the request's operations, or null if its primary is on another silo.</param>
    public void Complete(PooledBuffer reply, OperationMeter? meter = null)
    {
        if (Interlocked.Exchange(ref _answered, 1) != 0)
        {
            reply.Release();
            return;
        }

        BatchStatus status = ReplyHeader.ReadStatus(reply.Span);
        meter?.Count(_tally, status);
        Trace?.End(status);
        Answer(reply.HandOver());
    }

    /// <summary>Rejects the request without executing it, and releases it.</summary>
    public void Refuse(in BatchBytes request, BatchStatus status, string reason, long number = 0)
    {
        Complete(ReplyHeader.Refusal(status, 0, reason, number));
        OnExecuted();
        request.ReleaseReceived();
    }

    /// <summary>Whether the request may execute on the thread that received it, which must then be prepared to do the shard's work.</summary>
    public virtual bool CanExecuteInline => true;

    /// <summary>The number of operations up to which an inline request needs no prefetching by its primary.</summary>
    public virtual int MaxPrefetchedOperations => 1;

    /// <summary>Called when the state machine has executed or queued the request. The reply may come later.</summary>
    public virtual void OnExecuted()
    {
        // Only tokens that belong to a bundle need this notification.
    }

    /// <summary>Receives the reply, exactly once.</summary>
    protected abstract void Answer(PooledBuffer reply);
}
