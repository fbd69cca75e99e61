using System.IO.Hashing;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Near;

/// <summary>Keeps one request for a cache lease at a shard's primary while the shard is read, and returns the lease afterward.</summary>
/// <remarks>
/// Thread-safe. The thread that receives a response applies it and sends the next request, because writes wait for that. The response to
/// any request but the latest is ignored.
/// </remarks>
internal sealed class LeaseRenewal(LeasedCache cache, OperationDispatcher dispatcher, BatchAddress address)
{
    /// <summary>The time without a read after which the entries are not worth their renewals.</summary>
    public const int UnusedMs = 60_000;

    /// <summary>The pause after a primary has refused a lease, for example during a handover or at its limit of holders.</summary>
    private const int RefusedPauseMs = 1000;

    /// <summary>The pause after a response that neither grants nor refuses a lease, such as an error.</summary>
    private const int ErrorPauseMs = 10_000;

    /// <summary>A primary responds within a lease, so a request that is older has been lost.</summary>
    private const int ResponseTimeoutMs = CacheLease.MaxDurationMs;

    /// <summary>Readers write the time of the last read only this often, so that they rarely write to shared memory.</summary>
    private const int NoteReadEveryMs = 1000;

    private static readonly Formats.Backoff Retries = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));

    private readonly Lock _lock = new();
    private readonly HeldLease _lease = new(cache.Store, address.Shard);
    private readonly List<ulong> _uses = [];
    private Request? _request;
    private long _number;
    private long _readAtMs = long.MinValue / 2;
    private long _pausedUntilMs = long.MinValue;
    private int _failures;
    private volatile bool _isActive;

    /// <inheritdoc cref="HeldLease.Terms"/>
    public LeaseTerms? Terms => _lease.Terms;

    /// <summary>Whether the shard needs <see cref="Tick"/>.</summary>
    public bool IsActive => _isActive;

    public void NoteRead(long nowMs)
    {
        if (nowMs - Volatile.Read(ref _readAtMs) >= NoteReadEveryMs)
            Volatile.Write(ref _readAtMs, nowMs);
    }

    /// <summary>Records the read of a key for the primary's eviction policy. Returns false if the next request has no space for it.</summary>
    public bool TryNoteUse(ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            if (_uses.Count == CacheLeaseRequest.MaxUses)
                return false;
            _uses.Add(XxHash3.HashToUInt64(key));
            return true;
        }
    }

    /// <summary>Starts asking for a lease, unless that has begun or must wait.</summary>
    public void Start(long nowMs)
    {
        if (_isActive || nowMs < Volatile.Read(ref _pausedUntilMs) || !cache.MayHold(nowMs))
            return;
        Request? request;
        lock (_lock)
        {
            request = _isActive ? null : Renew(nowMs);
            _isActive = _request is not null;
        }

        cache.EnsureTicking();
        request?.Send();
    }

    /// <summary>Repeats a request that has failed or timed out.</summary>
    public void Tick(long nowMs)
    {
        Request? next = null;
        lock (_lock)
        {
            if (_isActive && nowMs >= (_request is { } latest ? latest.SentAtMs + ResponseTimeoutMs : _pausedUntilMs))
                next = Renew(nowMs);
        }

        next?.Send();
    }

    /// <summary>Drops the entries and returns the lease. The task completes when the primary has responded, and never fails.</summary>
    public Task ReturnAsync()
    {
        Request? final;
        lock (_lock)
            final = End();
        final?.Send();
        return final?.Ended ?? Task.CompletedTask;
    }

    /// <summary>Creates the next request, which is the final one if the client no longer wants the lease.</summary>
    private Request? Renew(long nowMs)
    {
        LeasedKeyspace[] keyspaces = cache.OfferedKeyspaces();
        if (keyspaces.Length == 0 || nowMs - Volatile.Read(ref _readAtMs) > UnusedMs || !cache.MayHold(nowMs))
            return End();
        CacheLeaseRequest body = new(++_number, _lease.Terms?.Session ?? 0, _lease.Acknowledged, IsFinal: false, cache.HolderName, [.. _uses]);
        _uses.Clear();
        return _request = new Request(this, Encode(body, keyspaces), keyspaces, nowMs);
    }

    /// <summary>The entries are dropped first, because the primary stops waiting for them when the request arrives (rule C4).</summary>
    private Request? End()
    {
        _lease.Drop();
        _uses.Clear();
        _request = null;
        if (!_isActive)
            return null;
        _isActive = false;
        CacheLeaseRequest body = new(++_number, Session: 0, Acknowledged: 0, IsFinal: true, cache.HolderName, Uses: []);
        return new Request(this, Encode(body, [cache.AnyKeyspace]), [], sentAtMs: 0);
    }

    private PooledBuffer Encode(CacheLeaseRequest body, LeasedKeyspace[] keyspaces)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(address.Shard, address.Client, 0, 0, 0, ResponseTimeoutMs, WriteDurability.Replicated, Committed: false).Write(batch);
        OperationWriter writer = new(batch);
        foreach (LeasedKeyspace keyspace in keyspaces)
        {
            (long hits, long misses) = keyspace.TakeReads();
            writer.Write(keyspace.Name, new Operation
            {
                Kind = OperationKind.Changes,
                Flags = CacheLease.RequestFlags,
                Key = writer.Count == 0 ? body.Encode() : [],
                EntriesMax = (int)Math.Min(hits, int.MaxValue),
                BytesMax = (int)Math.Min(misses, int.MaxValue),
            });
        }

        RequestHeader.PatchCount(batch, writer.Count);
        return batch;
    }

    private void OnEnded(Request request, ReadOnlySpan<byte> reply)
    {
        long nowMs = cache.Clock.NowMs;
        Request? next;
        int barredMs = 0;
        lock (_lock)
        {
            if (request != _request)
                return;
            try
            {
                next = ReplyHeader.ReadStatus(reply) == BatchStatus.Ok ? OnResponse(request, reply, nowMs, out barredMs) : OnFailed(nowMs);
            }
            catch (MalformedException)
            {
                next = OnFailed(nowMs);
            }
        }

        next?.Send();
        if (barredMs > 0)
            cache.OnBarred(nowMs, barredMs);
    }

    private Request? OnResponse(Request request, ReadOnlySpan<byte> reply, long nowMs, out int barredMs)
    {
        barredMs = 0;
        CacheLeaseGrant? grant = null;
        List<LeasedKeyspace> covered = [];
        SpanReader results = new(reply[ReplyHeader.Length..]);
        foreach (LeasedKeyspace keyspace in request.Keyspaces)
        {
            OperationResult result = OperationResult.Read(ref results);
            if ((CacheAccess)result.Number is not (CacheAccess.Leased or CacheAccess.NotLeased or CacheAccess.Denied))
                return EndAndPause(nowMs + ErrorPauseMs);
            grant ??= CacheLeaseGrant.Read(result.Value);
            if ((CacheAccess)result.Number == CacheAccess.Leased)
                covered.Add(keyspace);
            else
                cache.OnRefused(keyspace, (CacheAccess)result.Number, nowMs);
        }

        _failures = 0;
        barredMs = grant!.BarredMs;
        if (grant.Session != 0)
            _lease.Apply(grant, covered, request.SentAtMs);
        else if (barredMs > 0 || _lease.Terms is null)
            return EndAndPause(nowMs + RefusedPauseMs);
        else
            _lease.Drop();
        Request? next = Renew(nowMs);
        next?.IsAwaited = grant.Slots.Length > 0;
        return next;
    }

    /// <summary>The lease runs on, and writes may be waiting for this client, so the first retry is immediate.</summary>
    private Request? OnFailed(long nowMs)
    {
        if (++_failures == 1)
            return Renew(nowMs);
        _request = null;
        Volatile.Write(ref _pausedUntilMs, nowMs + (long)Retries.GetDelay(_failures - 1, dispatcher.NextJitter()).TotalMilliseconds);
        return null;
    }

    private Request? EndAndPause(long untilMs)
    {
        Volatile.Write(ref _pausedUntilMs, untilMs);
        return End();
    }

    /// <summary>Renewals share their writes. An acknowledgement does not wait for the thread pool, which may be starved.</summary>
    private void Send(PooledBuffer batch, Request request)
    {
        ShardRouter router = dispatcher.Router;
        bool isInline = request.IsAwaited && router.FindLocal(address.Shard) is null && router.CanWriteInline(address.Shard);
        router.Send(address.Shard, batch, request, isInline ? SendMode.Inline : SendMode.Queued)?.StartElsewhere();
    }

    private sealed class Request(LeaseRenewal owner, PooledBuffer batch, LeasedKeyspace[] keyspaces, long sentAtMs) : IReplyReceiver
    {
        private readonly TaskCompletionSource? _ended = keyspaces.Length == 0 ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;

        public LeasedKeyspace[] Keyspaces => keyspaces;

        public long SentAtMs => sentAtMs;

        /// <summary>Whether the request acknowledges invalidations, for which writes wait.</summary>
        public bool IsAwaited { get; set; }

        /// <summary>Completes when a final request has ended.</summary>
        public Task Ended => _ended!.Task;

        public void Send() => owner.Send(batch, this);

        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
        {
            batch.Release();
            owner.OnEnded(this, reply);
            _ended?.SetResult();
        }

        /// <summary>The transport may still be reading the batch, so it is left to the garbage collector.</summary>
        public void OnFault(Exception fault, bool wasSent)
        {
            owner.OnEnded(this, []);
            _ended?.SetResult();
        }
    }
}
