using System.Diagnostics;
using Grid.Client.Feeds;
using Grid.Client.Routes;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Resp.Tracking;

/// <summary>One shard of a <see cref="KeyFeed"/>. Thread-safe.</summary>
/// <remarks>
/// Changes arrive through the shard's long poll, and through probes. A probe is a poll that waits only for the primary's freshness proof.
/// It travels like a read, so the probes of all shards of a silo share a message. Both advance one position, and a change that the
/// position has passed is skipped.
/// </remarks>
internal sealed class KeyFeedShard(ShardRouter router, ShardFeed feed, string keyspace, int shard, int shardCount, IKeyFeedListener listener)
    : IShardSubscriber
{
    /// <summary>How long a caller waits for a shard. Later callers don't wait until the shard has responded again.</summary>
    private const int ProbeTimeoutMs = 1000;

    private const int RetryDelayMs = 20;

    /// <summary>The time without a response after which a gap is reported.</summary>
    private const int MaxSilenceMs = 5000;

    private const int MaxPageEntries = 1024;
    private const int MaxPageBytes = 64 << 10;

    /// <summary>Held while changes are reported, so that the position is never ahead of the listener.</summary>
    private readonly Lock _reportLock = new();
    private readonly Lock _probeLock = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Position _position = new(Version: 0, Lineage: 0, Generation: 0);
    private int _polledGeneration;
    private long _silenceReportedAtMs = long.MinValue / 2;

    /// <summary>The callers that arrived after the probe in flight was sent, and so need the next one.</summary>
    private TaskCompletionSource<bool>? _waiting;
    private bool _isProbing;
    private volatile bool _isUnresponsive;

    public ShardFeed Feed => feed;

    public Task Started => _started.Task;

    public string Keyspace => keyspace;

    public bool WantsMore => true;

    public long ResponseDueInMs => long.MaxValue;

    /// <inheritdoc cref="IKeyFeed.CatchUpAsync"/>
    public Task<bool> CatchUpAsync()
    {
        Task<bool> caughtUp;
        bool wasProbing;
        lock (_probeLock)
        {
            _waiting ??= new TaskCompletionSource<bool>();
            caughtUp = _isUnresponsive ? Task.FromResult(false) : _waiting.Task;
            wasProbing = _isProbing;
            _isProbing = true;
        }

        if (!wasProbing)
            _ = ServeWaitingAsync();
        return caughtUp;
    }

    public bool TryLeave(KeyspaceRouting routing, int currentShardCount) => false;

    public Operation BeginPoll(bool isUrgent)
    {
        Position position = _position;
        _polledGeneration = position.Generation;
        return CreatePoll(position);
    }

    public void EndPoll(in OperationResult result)
    {
        if (Report(result.Value, _polledGeneration) != 0)
            _started.TrySetResult();
    }

    public void ReportSilence(long receivedAtMs, long nowMs)
    {
        if (nowMs - Math.Max(receivedAtMs, _silenceReportedAtMs) < MaxSilenceMs)
            return;
        _silenceReportedAtMs = nowMs;
        listener.OnGap();
    }

    public void Fail(Exception reason)
    {
        _started.TrySetException(reason);
        listener.OnFailed();
    }

    private static Operation CreatePoll(Position position) => new()
    {
        Kind = OperationKind.Changes,
        Flags = OperationFlags.KeysOnly,
        Cursor = position.Version,
        Delta = position.Lineage,
        EntriesMax = MaxPageEntries,
        BytesMax = MaxPageBytes,
    };

    private async Task ServeWaitingAsync()
    {
        while (TakeWaiting() is { } waiting)
        {
            bool hasCaughtUp = await TryCatchUpAsync().ConfigureAwait(false);
            _isUnresponsive = !hasCaughtUp;
            waiting.SetResult(hasCaughtUp);
        }
    }

    private TaskCompletionSource<bool>? TakeWaiting()
    {
        lock (_probeLock)
        {
            TaskCompletionSource<bool>? waiting = _waiting;
            _waiting = null;
            _isProbing = waiting is not null;
            return waiting;
        }
    }

    /// <summary>Probes until the position has reached the first proof. A page may end before it.</summary>
    private async Task<bool> TryCatchUpAsync()
    {
        long startedAt = Stopwatch.GetTimestamp();
        ulong target = 0;
        for (TimeSpan left = TimeLeft(); left > TimeSpan.Zero; left = TimeLeft())
        {
            Task<(ulong Proven, ulong Reported)> probe = ProbeAsync().WaitAsync(left);
            await ((Task)probe).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            (ulong proven, ulong reported) = probe.IsCompletedSuccessfully ? await probe.ConfigureAwait(false) : default;
            if (target == 0)
                target = proven;
            if (target != 0 && reported >= target)
                return true;
            if (proven == 0)
                await Task.Delay(RetryDelayMs).ConfigureAwait(false);
        }

        return false;

        TimeSpan TimeLeft() => TimeSpan.FromMilliseconds(ProbeTimeoutMs) - Stopwatch.GetElapsedTime(startedAt);
    }

    /// <summary>Sends one probe and reports its changes.</summary>
    /// <returns>The version that covers all writes before the probe, and the position afterward. Either is 0 if it is unknown.</returns>
    private async Task<(ulong Proven, ulong Reported)> ProbeAsync()
    {
        Position position = _position;
        PooledBuffer request = WriteProbe(position);
        PooledBuffer reply = await router.ExecuteAsync(shard, request).ConfigureAwait(false);

        // Release only after a reply. Until then the transport may still be reading the buffer.
        request.Release();
        try
        {
            if (ReplyHeader.Read(reply.Span).Status != BatchStatus.Ok)
                return default;
            SpanReader results = new(reply.Span[ReplyHeader.Length..]);
            OperationResult proof = OperationResult.Read(ref results);
            OperationResult changes = OperationResult.Read(ref results);
            if (proof.Status != OperationStatus.Ok || changes.Status != OperationStatus.Ok)
                return default;
            return (new ChangePageReader(proof.Value).Next, Report(changes.Value, position.Generation));
        }
        finally
        {
            reply.ReleaseReceived();
        }
    }

    /// <summary>
    /// The first poll has no position, so it returns the committed one, also for a keyspace that near caches must not use. The request
    /// has no client, so that it does not replace the long poll.
    /// </summary>
    private PooledBuffer WriteProbe(Position position)
    {
        PooledBuffer request = PooledBuffer.Rent(256);
        RequestHeader header = new(shard, 0, 0, 0, 0, ProbeTimeoutMs, WriteDurability.Replicated, Committed: false);
        (header with { ShardCount = shardCount }).Write(request);
        OperationWriter writer = new(request);
        writer.Write(keyspace, new Operation { Kind = OperationKind.Changes, Flags = OperationFlags.ForCache | OperationFlags.WithoutWait });
        writer.Write(keyspace, CreatePoll(position));
        RequestHeader.PatchCount(request, writer.Count);
        return request;
    }

    /// <summary>Reports the changes of a page that follow the position.</summary>
    /// <returns>The new position, or 0 if the page was requested before a gap, so that it may not adjoin the position.</returns>
    private ulong Report(ReadOnlySpan<byte> bytes, int generation)
    {
        ChangePageReader page = new(bytes);
        lock (_reportLock)
        {
            Position position = _position;
            if (generation != position.Generation)
                return 0;
            if (page.Missed)
            {
                listener.OnGap();
                _position = new Position(page.Next, page.Lineage, generation + 1);
                return page.Next;
            }

            while (page.TryRead(out EntryChange change))
            {
                if (change.Version <= position.Version)
                    continue;
                if (change.Kind == MutationKind.Clear)
                    listener.OnGap();
                else
                    listener.OnChange(change.Key, shard, change.Version);
            }

            if (page.Next > position.Version)
                _position = new Position(page.Next, page.Lineage, generation);
            return _position.Version;
        }
    }

    /// <param name="Version">The last mutation whose changes were reported, or 0 before the first response.</param>
    /// <param name="Lineage">The shard's lineage.</param>
    /// <param name="Generation">The number of times that changes were missed. Versions increase only within a generation.</param>
    private sealed record Position(ulong Version, long Lineage, int Generation);
}
