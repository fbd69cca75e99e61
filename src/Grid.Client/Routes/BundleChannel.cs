using System.Diagnostics;
using Grid.Client.Contracts;
using Grid.Client.Local;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Client.Routes;

/// <summary>
/// Carries requests to one silo in Orleans calls. A call costs as much as many operations, so the requests that arrive while calls are in
/// flight share the next call, as a bundle.
/// </summary>
/// <remarks>
/// <para>
/// A slow shard does not delay the others: the silo returns the replies that it has (<see cref="IFrontGrain.ExecuteAsync"/>), and the
/// channel collects the rest while it sends further bundles. Orleans queues calls without a limit and cannot withdraw one, so
/// only a few bundles are in flight, and all other requests wait in a <see cref="CarrierBacklog"/>.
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
    : IRequestChannel, IReadChannel, IThreadPoolWorkItem
{
    /// <summary>
    /// The silence after which the channel breaks. A silo answers every call within 500 ms, if need be without replies. The value is
    /// below <see cref="GridClientOptions.ResendAfter"/>, so that a resent batch takes another route.
    /// </summary>
    public const int SilenceMs = 900;

    /// <summary>The slowest link that is not mistaken for silence, 2 Mbit/s. Orleans does not report the progress of a call.</summary>
    public const int MinBytesPerMs = 256;

    /// <summary>The bytes in flight from which no further bundle starts, unless it is the only one with small batches.</summary>
    private const int MaxBytesInFlight = 2 * 1024 * 1024;

    /// <summary>The size at which a bundle is full. Its last batch may exceed it.</summary>
    private const int MaxBundleBytes = 512 * 1024;
    private const int MaxBundleBatches = 1024;

    /// <summary>The number of batches from which they are split into two bundles, so that client and silo work at the same time.</summary>
    private const int MinBatchesToSplit = 32;

    /// <summary>How long missing replies are collected.</summary>
    private const int CollectMs = 60_000;

    private readonly Lock _lock = new();
    private readonly CarrierBacklog _queue = new(clock.Time, work);
    private readonly HashSet<IReplyReceiver?[]> _carried = [];
    private bool _isFlushing;
    private int _sendingThread;
    private volatile bool _isBroken;
    private volatile bool _isAbandoned;
    private int _inFlight;
    private long _bytesInFlight;
    private int _calls;
    private long _silentSinceMs;

    /// <summary>Gets whether the channel accepts no more batches.</summary>
    public bool IsBroken => _isBroken;

    /// <summary>Whether a lone request starts its call on the sending thread. In a silo, it would belong to that thread's grain.</summary>
    public bool SendsInline { get; init; }

    /// <summary>Gets whether the bundles in flight are large enough to explain why the silo has not responded.</summary>
    public bool MayBeUploading
    {
        get
        {
            lock (_lock)
                return clock.NowMs - _silentSinceMs < UploadMs;
        }
    }

    bool IReadChannel.IsClosed => _isBroken;

    private long UploadMs => _bytesInFlight / MinBytesPerMs;

    /// <summary>A large batch is a bundle of its own. It takes no slot, so that it does not delay the small ones.</summary>
    private bool CanStartBundle
    {
        get
        {
            if (_isBroken || _queue.Count == 0)
                return false;
            bool hasCapacity = _bytesInFlight < MaxBytesInFlight;
            return _queue.Head.IsLarge ? hasCapacity : _inFlight == 0 || (hasCapacity && _inFlight < maxInFlight);
        }
    }

    public bool CanSendInline(int shard) => SendsInline && !_isBroken;

    public bool TrySend(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        if (!BoundedCalls.IsPoll(request.Span))
            return TryEnqueue(new QueuedRequest(FrameKind.Batch, shard, request, receiver), inline);

        // A long poll takes long even on a healthy silo. It must neither delay other batches nor count as silence.
        if (_isBroken)
            return false;
        work.Queue(new HeldSend(new HeldBundles(carrier), shard, request, receiver));
        return true;
    }

    /// <remarks>Orleans reorders calls, so reads need a channel of their own, with one bundle in flight.</remarks>
    bool IReadChannel.TrySend(FrameKind kind, PooledBuffer request, IReplyReceiver receiver, bool inline)
    {
        Debug.Assert(maxInFlight == 1, "Direct reads must stay in order.");
        PooledBuffer copy = Frame.Copy(request.Span);
        if (TryEnqueue(new QueuedRequest(kind, Shard: 0, copy, receiver), inline))
            return true;
        copy.Release();
        return false;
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

    void IThreadPoolWorkItem.Execute() => Send(maxBundles: int.MaxValue);

    private bool TryEnqueue(in QueuedRequest request, bool inline)
    {
        lock (_lock)
        {
            if (_calls > 0 && clock.NowMs - _silentSinceMs > SilenceMs + UploadMs)
                Break();
            if (_isBroken)
                return false;
            _queue.Add(request);
            if (!TakeFlush())
                return true;
        }

        // An Orleans call captures the request context, which must not depend on the thread that happens to send.
        if (!inline || !SendsInline)
            work.QueueSending(this);
        else if (AmbientContext.IsEmpty)
            Send(maxBundles: 1);
        else
            AmbientContext.RunWithout(() => Send(maxBundles: 1));
        return true;
    }

    /// <summary>Sends bundles, and leaves the rest to the work queue, so that a caller never keeps sending for others.</summary>
    private void Send(int maxBundles)
    {
        for (int sent = 0; sent < maxBundles && TakeBundle() is (var bundle, var receivers, var flight); sent++)
            _ = CarryAsync(bundle, receivers, flight);
        lock (_lock)
        {
            _isFlushing = false;
            _sendingThread = 0;
            if (!TakeFlush())
                return;
        }

        work.QueueSending(this);
    }

    private bool TakeFlush()
    {
        if (_isFlushing || !CanStartBundle)
            return false;
        return _isFlushing = true;
    }

    private (BatchBundle Bundle, IReplyReceiver?[] Receivers, Flight Flight)? TakeBundle()
    {
        lock (_lock)
        {
            if (!CanStartBundle)
                return null;
            bool isLarge = _queue.Head.IsLarge;
            bool isSplit = _inFlight == 0 && maxInFlight > 1 && _queue.Count >= MinBatchesToSplit;
            int count = isLarge ? 1 : Math.Min(isSplit ? _queue.Count / 2 : _queue.Count, MaxBundleBatches);
            IReplyReceiver?[] receivers = new IReplyReceiver?[count];
            BatchBundle bundle = new(count);
            int bytes = 0;
            for (int taken = 0; taken < count && bytes < MaxBundleBytes && _queue.Head.IsLarge == isLarge; taken++)
            {
                if (_queue.Take() is not { } batch)
                    continue;
                bytes += batch.Request.Length;
                receivers[bundle.Count] = batch.Receiver;
                bundle.Add(bundle.Count, batch.Kind, batch.Request);
            }

            if (bundle.Count == 0)
                return null;
            Flight flight = new(Slots: isLarge ? 0 : 1, bytes);
            _inFlight += flight.Slots;
            _bytesInFlight += flight.Bytes;
            _sendingThread = Environment.CurrentManagedThreadId;
            _carried.Add(receivers);
            return (bundle, receivers, flight);
        }
    }

    private async Task CarryAsync(BatchBundle bundle, IReplyReceiver?[] receivers, Flight flight)
    {
        int missing = bundle.Count;
        long untilMs = clock.NowMs + CollectMs;
        try
        {
            BatchBundle replies = await CallAsync(bundle, 0).ConfigureAwait(false);

            // The replies to reads must not overtake each other. The next batches need not wait for deserializers.
            if (!bundle.HasReads)
                EndFlight(ref flight);
            missing -= Deliver(receivers, replies, ref flight);
            while (missing > 0 && replies.Ticket != 0 && clock.NowMs < untilMs && !_isAbandoned)
            {
                replies = await CallAsync(null, replies.Ticket).ConfigureAwait(false);
                missing -= Deliver(receivers, replies, ref flight);
            }

            if (missing > 0)
                FailAll(receivers, new RequestLostException("The silo did not reply to all batches of a call."));
        }
        catch (Exception fault)
        {
            lock (_lock)
                Break();
            EndFlight(ref flight);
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
            if (bundle is null)
                return await carrier.CollectAsync(ticket).ConfigureAwait(false);
            if (!bundle.HasReads)
                return await carrier.ExecuteAsync(bundle).ConfigureAwait(false);

            // Nothing resends a direct read, so it must fail before it can take another route.
            Task<BatchBundle> call = carrier.ExecuteAsync(bundle).AsTask();
            try
            {
                return await call.WaitAsync(TimeSpan.FromMilliseconds(SilenceMs), clock.Time).ConfigureAwait(false);
            }
            finally
            {
                call.Ignore();
            }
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

    /// <summary>Releases a bundle's share of the limits, unless that has been done.</summary>
    private void EndFlight(ref Flight flight)
    {
        if (flight == default)
            return;
        bool flush;
        lock (_lock)
        {
            _inFlight -= flight.Slots;
            _bytesInFlight -= flight.Bytes;
            flush = TakeFlush();
        }

        flight = default;
        if (flush)
            work.QueueSending(this);
    }

    /// <summary>Passes replies to their receivers, ends the flight, and returns the number of completed requests.</summary>
    private int Deliver(IReplyReceiver?[] receivers, BatchBundle replies, ref Flight flight)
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
        EndFlight(ref flight);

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
            work.Queue(new Diversion(elsewhere, _queue.TakeAll()));
    }

    /// <summary>A bundle's share of the limits, until the silo's first response shows that it has arrived.</summary>
    private readonly record struct Flight(int Slots, int Bytes);

    private sealed class HeldSend(HeldBundles bundles, int shard, PooledBuffer request, IReplyReceiver receiver) : IThreadPoolWorkItem
    {
        public void Execute() => CallAdapter.Send(bundles, shard, request, receiver);
    }

    private sealed class Diversion(ShardRouter elsewhere, IReadOnlyList<QueuedRequest> requests) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            foreach ((FrameKind kind, int shard, PooledBuffer request, IReplyReceiver receiver) in requests)
            {
                if (kind == FrameKind.Batch)
                {
                    elsewhere.Send(shard, request, receiver);
                    continue;
                }

                request.Release();
                receiver.OnFault(new RequestLostException("The silo stopped responding."), wasSent: false);
            }
        }
    }
}
