using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Transport;

namespace Grid.Client.Routes;

/// <summary>
/// Carries batches to one silo in Orleans calls. A call costs as much as many operations, so the batches that arrive while calls are in
/// flight share the next call, as a bundle.
/// </summary>
/// <remarks>
/// <para>
/// A slow shard does not delay the others: the silo returns the replies that it has (<see cref="IFrontGrain.ExecuteAsync"/>), and the
/// channel collects the rest while it sends further bundles.
/// </para>
/// <para>
/// Thread-safe. After a fault or a silence the channel stays broken. Queued batches are sent elsewhere; batches in flight fail, or are
/// resent by their pipelines.
/// </para>
/// </remarks>
/// <param name="carrier">Makes the calls.</param>
/// <param name="elsewhere">Takes the queued batches when the channel breaks.</param>
/// <param name="maxInFlight">The maximum number of bundles in flight.</param>
/// <param name="work">Runs the sends.</param>
/// <param name="clock">Measures silence.</param>
internal sealed class BundleChannel(IBundleCarrier carrier, ShardRouter elsewhere, int maxInFlight, IWorkQueue work, MonotonicClock clock)
    : IRequestChannel, IThreadPoolWorkItem
{
    /// <summary>
    /// The silence after which the channel breaks. A silo answers every call within 500 ms, if need be without replies. The value is
    /// below <see cref="GridClientOptions.ResendAfter"/>, so that a resent batch takes another route.
    /// </summary>
    public const int SilenceMs = 900;

    /// <summary>The size at which a bundle is full. Its last batch may exceed it.</summary>
    private const int MaxBundleBytes = 512 * 1024;
    private const int MaxBundleBatches = 1024;

    /// <summary>The number of batches from which they are split into two bundles, so that client and silo work at the same time.</summary>
    private const int MinBatchesToSplit = 32;

    /// <summary>How long missing replies are collected.</summary>
    private const int CollectMs = 60_000;

    private readonly Lock _lock = new();
    private readonly Queue<QueuedBatch> _queue = new();
    private readonly HashSet<IReplyReceiver?[]> _carried = [];
    private bool _isFlushing;
    private int _sendingThread;
    private volatile bool _isBroken;
    private volatile bool _isAbandoned;
    private int _inFlight;
    private int _calls;
    private long _silentSinceMs;

    /// <summary>Gets whether the channel accepts no more batches.</summary>
    public bool IsBroken => _isBroken;

    /// <summary>Gets false, because an Orleans call captures the caller's request context.</summary>
    public bool CanSendInline(int shard) => false;

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        bool flush;
        lock (_lock)
        {
            if (_calls > 0 && clock.NowMs - _silentSinceMs > SilenceMs)
                Break();
            if (_isBroken)
                return false;
            _queue.Enqueue(new QueuedBatch(shard, request, receiver));
            flush = TakeFlush();
        }

        if (flush)
            work.QueueSending(this);
        return true;
    }

    /// <summary>Breaks the channel and fails the batches in flight immediately, because the silo is known to be gone.</summary>
    public void Abandon(string reason)
    {
        IReplyReceiver?[][] carried;
        lock (_lock)
        {
            _isAbandoned = true;
            Break();
            carried = [.. _carried];
            _carried.Clear();
        }

        foreach (IReplyReceiver?[] receivers in carried)
            FailAll(receivers, new RequestLostException(reason));
    }

    void IThreadPoolWorkItem.Execute()
    {
        while (TakeBundle() is (var bundle, var receivers))
            _ = CarryAsync(bundle, receivers);
    }

    private bool TakeFlush()
    {
        if (_isFlushing || _queue.Count == 0 || _inFlight >= maxInFlight || _isBroken)
            return false;
        return _isFlushing = true;
    }

    private (BatchBundle Bundle, IReplyReceiver?[] Receivers)? TakeBundle()
    {
        lock (_lock)
        {
            if (_isBroken || _queue.Count == 0 || _inFlight >= maxInFlight)
            {
                (_isFlushing, _sendingThread) = (false, 0);
                return null;
            }

            bool isSplit = _inFlight == 0 && maxInFlight > 1 && _queue.Count >= MinBatchesToSplit;
            _inFlight++;
            _sendingThread = Environment.CurrentManagedThreadId;
            IReplyReceiver?[] receivers = new IReplyReceiver?[Math.Min(isSplit ? _queue.Count / 2 : _queue.Count, MaxBundleBatches)];
            BatchBundle bundle = new(receivers.Length);
            for (int bytes = 0; bundle.Count < receivers.Length && bytes < MaxBundleBytes;)
            {
                QueuedBatch batch = _queue.Dequeue();
                bytes += batch.Request.Length;
                receivers[bundle.Count] = batch.Receiver;
                bundle.Add(bundle.Count, batch.Request);
            }

            _carried.Add(receivers);
            return (bundle, receivers);
        }
    }

    private async Task CarryAsync(BatchBundle bundle, IReplyReceiver?[] receivers)
    {
        int missing = bundle.Count;
        bool isInFlight = true;
        long untilMs = clock.NowMs + CollectMs;
        try
        {
            BatchBundle replies = await CallAsync(bundle, 0).ConfigureAwait(false);
            EndFlight(ref isInFlight);
            missing -= Deliver(receivers, replies);
            while (missing > 0 && replies.Ticket != 0 && clock.NowMs < untilMs && !_isAbandoned)
            {
                replies = await CallAsync(null, replies.Ticket).ConfigureAwait(false);
                missing -= Deliver(receivers, replies);
            }

            if (missing > 0)
                FailAll(receivers, new RequestLostException("The silo did not reply to all batches of a call."));
        }
        catch (Exception fault)
        {
            lock (_lock)
                Break();
            EndFlight(ref isInFlight);
            FailAll(receivers, fault);
        }
        finally
        {
            lock (_lock)
                _carried.Remove(receivers);
        }
    }

    private async ValueTask<BatchBundle> CallAsync(BatchBundle? bundle, long ticket)
    {
        lock (_lock)
        {
            if (_calls++ == 0)
                _silentSinceMs = clock.NowMs;
        }

        try
        {
            return bundle is not null
                ? await carrier.ExecuteAsync(bundle).ConfigureAwait(false)
                : await carrier.CollectAsync(ticket).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                _calls--;
                _silentSinceMs = clock.NowMs;
            }
        }
    }

    private void EndFlight(ref bool isInFlight)
    {
        if (!isInFlight)
            return;
        isInFlight = false;
        bool flush;
        lock (_lock)
        {
            _inFlight--;
            flush = TakeFlush();
        }

        if (flush)
            work.QueueSending(this);
    }

    /// <summary>Passes replies to their receivers and returns the number of batches that they complete.</summary>
    private int Deliver(IReplyReceiver?[] receivers, BatchBundle replies)
    {
        IContinuations? continuations = null;
        int completed = 0;
        for (int i = 0; i < replies.Count; i++)
        {
            (int place, PooledBuffer reply) = replies[i];
            if ((uint)place >= (uint)receivers.Length || Interlocked.Exchange(ref receivers[place], null) is not { } receiver)
                continue;
            completed++;
            if (reply.Length > 0)
                receiver.OnReply(reply.Span, ref continuations);
            else
                receiver.OnFault(new RequestLostException("The silo forwarded the batch and received no reply."), wasSent: true);
        }

        replies.ReleaseReceived();

        // Application code may block, so it must not run on a thread that still has replies to collect or bundles to send.
        if (replies.Ticket != 0 || Volatile.Read(ref _sendingThread) == Environment.CurrentManagedThreadId)
            continuations?.StartElsewhere();
        else
            continuations?.Start();
        return completed;
    }

    private static void FailAll(IReplyReceiver?[] receivers, Exception fault)
    {
        for (int place = 0; place < receivers.Length; place++)
            Interlocked.Exchange(ref receivers[place], null)?.OnFault(fault, wasSent: true);
    }

    /// <summary>Breaks the channel and diverts the queued batches. The caller holds the lock.</summary>
    private void Break()
    {
        _isBroken = true;
        if (_queue.Count > 0)
            work.Queue(new Diversion(elsewhere, [.. _queue]));
        _queue.Clear();
    }

    private readonly record struct QueuedBatch(int Shard, PooledBuffer Request, IReplyReceiver Receiver);

    private sealed class Diversion(ShardRouter elsewhere, QueuedBatch[] batches) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            foreach (QueuedBatch batch in batches)
                elsewhere.Send(batch.Shard, batch.Request, batch.Receiver);
        }
    }
}
